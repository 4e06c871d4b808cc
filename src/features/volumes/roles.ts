/** The RBAC rules of this feature's controllers, keyed by service account. */

import { EVENTS } from '../../../agents/cluster/common/controller.ts';

export const ROLES = {
  'replicated-volume-controller': `
    list,watch apiextensions.k8s.io customresourcedefinitions
    read,create,delete,patch skein.io replicatedvolumes
    update skein.io replicatedvolumes/status
    list,watch,create,delete,patch core persistentvolumes
    list,watch,patch core persistentvolumeclaims
    patch core persistentvolumeclaims/status
    list,watch core nodes
    list,watch,delete core pods
    list,watch storage.k8s.io storageclasses
    list,watch snapshot.storage.k8s.io volumesnapshots,volumesnapshotcontents
    ${EVENTS}`,
  'replicated-snapshot-controller': `
    list,watch apiextensions.k8s.io customresourcedefinitions
    list,watch core persistentvolumes,persistentvolumeclaims
    list,watch storage.k8s.io storageclasses
    list,watch snapshot.storage.k8s.io volumesnapshotclasses
    list,watch,update snapshot.storage.k8s.io volumesnapshots,volumesnapshotcontents
    create,delete snapshot.storage.k8s.io volumesnapshotcontents
    update snapshot.storage.k8s.io volumesnapshots/status,volumesnapshotcontents/status
    list,watch,create,delete skein.io replicatedvolumes
    ${EVENTS}`,
};
