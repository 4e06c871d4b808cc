/** The RBAC rules of this feature's controllers, by service account name. */

import { EVENTS } from '../../../agents/cluster/common/controller.ts';

export const ROLES = {
  // The controller repeats the ingress controller's routing translation, and so reads the same
  // kinds. It reads Deployments and ClusterRoleBindings to detect an installed cert-manager.
  'tls-certificate-controller': `
    list,watch core configmaps,endpoints,namespaces,nodes,resourcequotas,services
    list,watch,create,delete,update core secrets
    list,watch apps deployments
    list,watch cert-manager.io certificates
    list,watch discovery.k8s.io endpointslices
    list,watch networking.k8s.io ingressclasses,ingresses
    list,watch gateway.networking.k8s.io *
    list,watch rbac.authorization.k8s.io clusterrolebindings
    list,watch skein.io addresspools,certificateissuers
    list,watch,create,delete,update skein.io tlscertificates
    update skein.io certificateissuers/status,tlscertificates/status
    ${EVENTS}`,
};
