/**
 * Constants that nodes need for multi-cluster Services (KEP-1645), which the fleet imports. Pure.
 */

export const CLUSTERSET_DOMAIN = 'clusterset.local';
/** The name of the import, on the ServiceImports, Services and EndpointSlices that Skein derives. */
export const IMPORT_LABEL = 'skein.io/service-import';
/** `<hostname>.<cluster>`, on the Service that stands for one pod of a headless import. */
export const IMPORTED_HOST_ANNOTATION = 'skein.io/imported-host';
/**
 * The TCP and UDP ports of the gateway to other clusters' Services, at the leader's tunnel address.
 * Each port of a derived Service gets one of them.
 */
export const IMPORT_GATEWAY_PORTS = { first: 26_000, last: 26_999 } as const;
/** The ConfigMap that stores the last assignment of Services that the fleet's hub has sent. */
export const ASSIGNMENT_CONFIG_MAP = { namespace: 'kube-system', name: 'skein-fleet-services' };
/**
 * A label on ASSIGNMENT_CONFIG_MAP while the assignment names at least one Service. The nodes' DNS
 * resolvers then answer all queries for CLUSTERSET_DOMAIN themselves, unless the administrator has
 * configured a domain or a host in that zone.
 */
export const OWNS_ZONE_LABEL = 'skein.io/owns-clusterset';
