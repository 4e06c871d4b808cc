/** The RBAC rules of this feature's controllers, by service account name. */

import { EVENTS } from '../../../agents/cluster/common/controller.ts';

export const ROLES = {
  'backup-controller': `
    list,watch apiextensions.k8s.io customresourcedefinitions
    list,watch core namespaces,nodes,pods,persistentvolumes,persistentvolumeclaims
    get core secrets
    list,watch skein.io backupschedules,restores
    list,watch,create,delete,patch skein.io backupruns,replicatedvolumes
    update skein.io backupschedules/status,backupschedules/finalizers,backupruns/status,backupruns/finalizers
    ${EVENTS}`,
  'restore-controller': `
    list,watch skein.io restores
    update skein.io restores/status
    list,watch,patch skein.io replicatedvolumes,backupschedules
    list,watch,patch core persistentvolumeclaims
    list,watch core nodes,persistentvolumes,pods
    list,watch apps statefulsets
    list,watch storage.k8s.io storageclasses
    ${EVENTS}`,
};
