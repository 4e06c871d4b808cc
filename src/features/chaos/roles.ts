/** The RBAC rules of this feature's controllers, by service account name. */

import { EVENTS } from '../../../agents/cluster/common/controller.ts';
import { LEASE_RULES } from '../../extension/disruption/rules.ts';

export const ROLES = {
  'chaos-controller': `
    list,watch apiextensions.k8s.io customresourcedefinitions
    read,write chaos-mesh.org *
    read,write skein.io nodechaos,gamedays,injections,experimentrecords
    patch,update skein.io nodechaos/status,gamedays/status
    read core namespaces,nodes,services
    patch core nodes
    read,create,delete core pods
    create core pods/eviction,serviceaccounts
    create core serviceaccounts/token chaos-stand-in
    read apps daemonsets,deployments,replicasets,statefulsets
    read custom.metrics.k8s.io,external.metrics.k8s.io *
    read discovery.k8s.io endpointslices
    read policy poddisruptionbudgets
    ${LEASE_RULES}
    ${EVENTS}`,
  // For the stand-in: the helper process on a target node that renews the lease of a NodeChaos
  // fault. It has its own minimal account, because its token is sent to that node.
  'chaos-stand-in': 'get skein.io injections',
};
