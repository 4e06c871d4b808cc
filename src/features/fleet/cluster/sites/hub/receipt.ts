/**
 * A receipt is an authenticated record that the hub gives to each site, and that the site presents
 * in each hello. From it, a restored hub learns the revocations and labels that it has lost. Pure.
 */

import { createHmac, timingSafeEqual } from 'node:crypto';
import { canonicalText } from '../../../kinds/bundle-content.ts';
import { labelChangesOf } from '../../../kinds/label-changes.ts';
import type { Labels } from '../../../kinds/messages.ts';
import type { Site } from '../../../kinds/site.ts';
import type { HubIdentity } from './hub-identity.ts';

export type Receipt = {
  /** `epoch` and `revoked` are copied from the HubIdentity. */
  readonly epoch: number;
  readonly revoked: readonly string[];
  /** The Site's uid, followed by the count of its label changes and its labels. */
  readonly uid: string | undefined;
  readonly labelChanges: number;
  /** Absent if they would not fit into a hello. */
  readonly labels?: Labels;
};

const LABELS_CHARACTERS_MAX = 4096;
const MAC_CHARACTERS = 64;

/**
 * Returns the receipt for a site to keep, or undefined while the count of the Site's label changes
 * is not stored yet.
 */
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

/** Parses a receipt. Returns undefined unless this hub has issued it with its current key. */
export function readReceipt({ key }: HubIdentity, given = ''): Receipt | undefined {
  const text = given.slice(MAC_CHARACTERS);
  const mac = Buffer.from(given.slice(0, MAC_CHARACTERS));
  const isGenuine =
    mac.length === MAC_CHARACTERS && timingSafeEqual(mac, Buffer.from(macOf(key, text)));
  return isGenuine ? (JSON.parse(text) as Receipt) : undefined;
}

/** Returns the labels in the receipt if they are newer than the Site's, as after a restore. */
export function laterLabelsIn(receipt: Receipt | undefined, site: Site): Labels | undefined {
  if (receipt === undefined || receipt.uid !== site.metadata.uid) return undefined;
  return receipt.labelChanges > labelChangesOf(site).count ? receipt.labels : undefined;
}

const macOf = (key: string, text: string): string =>
  createHmac('sha256', key).update(`skein fleet receipt\n${text}`).digest('hex');
