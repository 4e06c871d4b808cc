/** What a hub leaves with each site, so that it can learn what a restore has made it forget. Pure. */

import { createHmac, timingSafeEqual } from 'node:crypto';
import { canonicalText } from '../../../kinds/bundle-content.ts';
import { labelChangesOf } from '../../../kinds/label-changes.ts';
import type { Labels } from '../../../kinds/messages.ts';
import type { Site } from '../../../kinds/site.ts';
import type { HubIdentity } from './hub-identity.ts';

export type Receipt = {
  /** As in the HubIdentity. */
  readonly epoch: number;
  readonly revoked: readonly string[];
  /** Of the Site. */
  readonly uid: string | undefined;
  readonly labelChanges: number;
  /** Absent if they would not fit into a hello. */
  readonly labels?: Labels;
};

const LABELS_CHARACTERS_MAX = 4096;
const MAC_CHARACTERS = 64;

/** The text for a site to keep. Undefined until the count of its labels is stored. */
export function issueReceipt(identity: HubIdentity, site: Site): string | undefined {
  const { count: labelChanges, stamp } = labelChangesOf(site);
  if (stamp !== undefined) return undefined;
  const { key, epoch = 0, revoked = [] } = identity;
  const { uid, labels = {} } = site.metadata;
  const fits = JSON.stringify(labels).length <= LABELS_CHARACTERS_MAX;
  const receipt: Receipt = { epoch, revoked, uid, labelChanges, ...(fits && { labels }) };
  const text = canonicalText(receipt);
  return macOf(key, text) + text;
}

/** Undefined unless this hub has issued it. */
export function readReceipt({ key }: HubIdentity, given = ''): Receipt | undefined {
  const text = given.slice(MAC_CHARACTERS);
  const mac = Buffer.from(given.slice(0, MAC_CHARACTERS));
  const isGenuine =
    mac.length === MAC_CHARACTERS && timingSafeEqual(mac, Buffer.from(macOf(key, text)));
  return isGenuine ? (JSON.parse(text) as Receipt) : undefined;
}

/** The labels in a receipt, if the Site got them after those that it has. */
export function laterLabelsIn(receipt: Receipt | undefined, site: Site): Labels | undefined {
  if (receipt === undefined || receipt.uid !== site.metadata.uid) return undefined;
  return receipt.labelChanges > labelChangesOf(site).count ? receipt.labels : undefined;
}

const macOf = (key: string, text: string): string =>
  createHmac('sha256', key).update(`skein fleet receipt\n${text}`).digest('hex');
