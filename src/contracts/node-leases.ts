/** How the API server tells that a client reads the Leases of nodes, which are renewed only then. */

export interface NodeLeaseReaders {
  /** Renews the Leases that are due, runs `read`, and keeps renewing them until that has ended. */
  serve(read: () => Promise<void>): Promise<void>;
}
