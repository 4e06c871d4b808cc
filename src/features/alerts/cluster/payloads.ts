/** Alerts as Alertmanager sends them to webhooks, and as its API takes them. Pure. */

import { isoSeconds } from '../../../lib/iso-seconds.ts';
import type { Alert } from '../kinds/alert-receiver.ts';

/** The site's time, and by how much the receiver's is later. */
export type Clocks = { readonly wallMs: number; readonly offsetMs: number };

/** Go's zero time. */
const NO_END = '0001-01-01T00:00:00Z';
const FNV = { offset: 0xcbf29ce484222325n, prime: 0x100000001b3n };
const SEPARATOR = 0xff;

/**
 * A message of version 4, as from a route with `group_by: ['...']`. A message describes its whole
 * group, so in larger groups each alert would be repeated with every change of another.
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
 * An item for `POST /api/v2/alerts`, in Alertmanager's time: an alert fires there until its end has
 * passed. Unless it is repeated, a firing one ends after `lifetimeMs`.
 */
export function postableAlert(
  alert: Alert,
  lifetimeMs: number,
  { wallMs, offsetMs }: Clocks,
): object {
  const { labels, annotations } = alert;
  // A time is in the future if the site's clock has been set back since.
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
