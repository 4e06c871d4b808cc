/** Hub (`skein.io/v1`): a site's policy towards its hub. `hub-definition.ts` describes the fields. Pure. */

import type { Condition } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { MaintenanceWindow } from '../../maintenance/index.ts';
import type { ServiceSharing } from './services.ts';

export type HubSpec = {
  readonly addresses: readonly string[];
  readonly site: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly serviceAccount: { readonly namespace: string; readonly name: string };
  readonly access?: { readonly enabled: boolean };
  readonly maintenanceWindows?: readonly MaintenanceWindow[];
  readonly services?: ServiceSharing;
};

export type HubStatus = {
  readonly hubKey?: string;
  readonly siteKey?: string;
  readonly announcedAddresses?: readonly string[];
  readonly conditions?: readonly Condition[];
};

export type Hub = KubeObject & { readonly spec: HubSpec; readonly status?: HubStatus };

/** The name of the definition. */
export const HUBS = 'hubs.skein.io';
/** The name of a cluster's only Hub. */
export const HUB_NAME = 'hub';

/** Holds a site's key and its half of the ratchet. */
export const SITE_KEY_SECRET = { namespace: 'kube-system', name: 'skein-fleet-site' } as const;

/** `host:port`, with an IPv6 address in brackets. */
export const ADDRESS_PATTERN = String.raw`^([A-Za-z0-9][-A-Za-z0-9.]{0,252}|\[[0-9A-Fa-f:.]{2,45}\]):([1-9][0-9]{0,3}|[1-5][0-9]{4}|6[0-4][0-9]{3}|65[0-4][0-9]{2}|655[0-2][0-9]|6553[0-5])$`;
export const ADDRESSES_MAX = 8;
/** Labels that a site may ask for. */
export const LABELS_MAX = 32;
