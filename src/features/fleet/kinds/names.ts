/** The names that every node and command needs, which must not load a schema. */

/** The name of a cluster's only Hub. */
export const HUB_NAME = 'hub';

/** Holds a site's key and its half of the ratchet. */
export const SITE_KEY_SECRET = { namespace: 'kube-system', name: 'skein-fleet-site' } as const;

/** The values of `spec.services` of a Hub. */
export const SERVICE_SHARING = ['ImportAndExport', 'Import', 'Export', 'None'] as const;
export type ServiceSharing = (typeof SERVICE_SHARING)[number];
