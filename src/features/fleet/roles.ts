/** The RBAC rules of this feature's controllers, by their accounts. */

import { EVENTS } from '../../../agents/cluster/common/controller.ts';

/**
 * The rules for sharing Services across sites. They do not allow creating Services: a site creates
 * those with the service account that it has granted to the hub.
 */
const FLEET_SERVICES = `list,watch core configmaps,namespaces,nodes,pods,services
    create core configmaps
    update core configmaps skein-fleet-services
    delete core services
    list,watch,create,delete,update discovery.k8s.io endpointslices
    list,watch networking.k8s.io networkpolicies
    list,watch multicluster.x-k8s.io serviceexports
    list,watch,create,delete,update multicluster.x-k8s.io serviceimports
    update multicluster.x-k8s.io serviceexports/status,serviceimports/status`;

export const ROLES = {
  'fleet-hub-controller': `
    list,watch,patch skein.io bundles
    update skein.io bundles/status
    list,watch,create,delete skein.io bundlerevisions
    ${FLEET_SERVICES}
    create,update core services
    list,watch skein.io hubs
    read,create,patch,delete skein.io sites
    update,patch skein.io sites/status
    list,watch core secrets
    list,watch apiextensions.k8s.io customresourcedefinitions
    ${EVENTS}`,
  'fleet-site-controller': `
    read,create,patch,delete skein.io sitebundles
    patch skein.io sitebundles/status
    list,watch skein.io manifests
    list,watch apps daemonsets,deployments,statefulsets
    ${FLEET_SERVICES}
    list,watch skein.io backupschedules
    list,watch core secrets,serviceaccounts
    read skein.io hubs
    update skein.io hubs/status
    list,watch apiextensions.k8s.io customresourcedefinitions
    ${EVENTS}`,
};
