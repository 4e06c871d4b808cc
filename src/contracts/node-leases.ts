/**
 * Lets the API server signal that a client is reading node Leases. The Leases are renewed only
 * while a client reads them.
 */

export interface NodeLeaseReaders {
  /**
   * Renews the Leases that are due, runs `read`, and keeps renewing them until `read` has ended.
   */
  serve(read: () => Promise<void>): Promise<void>;
}
