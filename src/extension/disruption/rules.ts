/** The name of the Lease, and the RBAC rules of a controller that uses it. Every replica loads this. */

export const LEASE = { namespace: 'kube-system', name: 'skein-disruptions' } as const;

/** RBAC cannot limit `create` to a name. */
export const LEASE_RULES = `create coordination.k8s.io leases
    get,update coordination.k8s.io leases ${LEASE.name}
    list,watch core nodes
    list,watch skein.io injections,replicatedvolumes,upgrades`;
