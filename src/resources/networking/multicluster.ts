/** What nodes know of Services across clusters (KEP-1645), which the fleet imports. Pure. */

export const CLUSTERSET_DOMAIN = 'clusterset.local';
/** The name of the import, on the ServiceImports, Services and EndpointSlices that Skein derives. */
export const IMPORT_LABEL = 'skein.io/service-import';
/** `<hostname>.<cluster>`, on the Service that stands for one pod of a headless import. */
export const IMPORTED_HOST_ANNOTATION = 'skein.io/imported-host';
/** At the leader's tunnel address, TCP and UDP: one for each port of a derived Service. */
export const IMPORT_GATEWAY_PORTS = { first: 26_000, last: 26_999 } as const;
/** Holds the hub's last assignment. */
export const ASSIGNMENT_CONFIG_MAP = { namespace: 'kube-system', name: 'skein-fleet-services' };
/** On that ConfigMap while it names a Service. The resolvers then answer for all of the zone. */
export const OWNS_ZONE_LABEL = 'skein.io/owns-clusterset';
