/** Alerts as Alertmanager sends them to webhooks, and as its API takes them. Pure. */

import { isoSeconds } from '../../../lib/iso-seconds.ts';
import type { Alert } from '../kinds/alert-receiver.ts';

/** The local wall time, and how far the receiver's clock is ahead of it. */
export type Clocks = { readonly wallMs: number; readonly offsetMs: number };

/** Go's zero time. */
const NO_END = '0001-01-01T00:00:00Z';
const FNV = { offset: 0xcbf29ce484222325n, prime: 0x100000001b3n };
const SEPARATOR = 0xff;

/**
 * A message in version 4 of Alertmanager's webhook format, with a single alert, as from a route
 * with `group_by: ['...']`. A message lists its whole group, so with larger groups every alert
 * would be sent again whenever another alert of the group changed.
 */
export function webhookMessage(receiver: string, alert: Alert): object {
  const { labels, annotations, startsAt } = alert;
  const status = alert.endsAt ? 'resolved' : 'firing';
  const endsAt = alert.endsAt ? latest(startsAt, alert.endsAt) : NO_END;
  const pairs = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
  const fingerprint = fingerprintOf(pairs.flat());
  const group = pairs.map(([name, value]) => `${name}=${JSON.stringify(value)}`);
  return {
    receiver,
    status,
    alerts: [{ status, labels, annotations, startsAt, endsAt, generatorURL: '', fingerprint }],
    groupLabels: labels,
    commonLabels: labels,
    commonAnnotations: annotations,
    externalURL: '',
    version: '4',
    groupKey: `{}:{${group.join(', ')}}`,
    truncatedAlerts: 0,
  };
}

/**
 * An item for `POST /api/v2/alerts`. Times are converted to Alertmanager's clock, because it treats
 * an alert as firing until `endsAt` has passed. A firing alert expires after `lifetimeMs` unless it
 * is posted again.
 */
export function postableAlert(
  alert: Alert,
  lifetimeMs: number,
  { wallMs, offsetMs }: Clocks,
): object {
  const { labels, annotations } = alert;
  // Clamp the times: they can be in the future if the local clock has been set back since.
  const endMs = alert.endsAt ? Math.min(Date.parse(alert.endsAt), wallMs) : wallMs + lifetimeMs;
  const startMs = Math.min(Date.parse(alert.startsAt) || wallMs, wallMs, endMs);
  const [startsAt, endsAt] = [startMs, endMs].map((ms) => isoSeconds(ms + offsetMs));
  return { labels, annotations, startsAt, endsAt };
}

const latest = (one: string, other: string): string => (one > other ? one : other);

/** Prometheus' hash of a label set: FNV-1a of 64 bits. */
function fingerprintOf(texts: readonly string[]): string {
  let hash = FNV.offset;
  for (const byte of texts.flatMap((text) => [...Buffer.from(text), SEPARATOR]))
    hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * FNV.prime);
  return hash.toString(16).padStart(16, '0');
}
