/**
 * Tracks which alerts one receiver has been sent, and which are still to send. The README describes
 * the states. Pure.
 */

import type { Findings } from '../../../extension/host.ts';
import { backoffMs } from '../../../lib/backoff.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import {
  ALERT_SEVERITIES,
  type Alert,
  type AlertReceiverSpec,
  type TrackedAlert,
} from '../kinds/alert-receiver.ts';
import { type AlertContent, alertOf, overflowAlert } from './alert-of.ts';

export type Moment = { readonly wallMs: number; readonly monotonicMs: number };

type Entry = {
  alert: TrackedAlert;
  /** When the problem was first seen, in monotonic time. */
  readonly firstSeenMs: number;
  /** When the alert's start was sent, if the problem had already ended by then; monotonic. */
  sentLateMs?: number;
  absentSince?: Moment | undefined;
  /** When the receiver last refused this alert; monotonic. */
  refusedMs?: number;
  /**
   * The annotations as last observed. They are kept out of the status, because the counts and ages
   * in them keep changing.
   */
  latest?: Alert['annotations'];
  /** Since when `latest` has named its present cause; monotonic. */
  causeSinceMs?: number;
  /** How many times the alert was sent again because its cause had changed. */
  updates?: number;
};

/** The most alerts of one severity. It is per severity so that warnings cannot crowd out errors. */
export const ALERTS_MAX = 40;

/**
 * When an alert's cause changes, the update is sent after a delay that doubles each time, so that a
 * flapping cause cannot flood the receiver. This is the longest delay, as a multiple of `holdMs`.
 */
const UPDATE_HOLDS_MAX = 64;

/**
 * True for an alert about a Site or Node. `ALERTS_MAX` does not apply to these alerts, because the
 * number of machines already bounds them.
 */
export const isUnlimited = ({ labels }: Pick<Alert, 'labels'>): boolean =>
  ['Site', 'Node'].includes(labels['kind'] ?? '') && 'name' in labels && !('namespace' in labels);

export class Ledger {
  /** Keyed by `keyOf`, oldest first. */
  readonly #entries = new Map<string, Entry>();

  /** Continues from the `alerts` of another ledger, such as that of the previous leader. */
  constructor(alerts: readonly TrackedAlert[], now: Moment) {
    for (const alert of alerts) {
      const ageMs = Math.max(0, now.wallMs - Date.parse(alert.startsAt) || 0);
      this.#entries.set(keyOf(alert), {
        alert,
        firstSeenMs: now.monotonicMs - ageMs,
        ...(alert.endsAt && { sentLateMs: now.monotonicMs }),
      });
    }
  }

  get alerts(): TrackedAlert[] {
    return [...this.#entries.values()].map(({ alert }) => alert);
  }

  /** Updates the entries from all the problems that exist `now`. */
  *observe({ problems, silentNodes }: Findings, spec: AlertReceiverSpec, now: Moment): Steps<void> {
    const holdMs = spec.holdSeconds * 1000;
    const seen = new Set<Entry>();
    const see = (content: AlertContent, entry = this.#add(content, now)): void => {
      if (!seen.has(entry)) refresh(entry, content, { holdMs, nowMs: now.monotonicMs });
      seen.add(entry);
    };
    for (const severity of ALERT_SEVERITIES.slice(rankOf(spec.minSeverity)).reverse()) {
      let room = ALERTS_MAX - this.#count(severity);
      let leftOut = 0;
      for (const problem of problems.filter((one) => one.severity === severity)) {
        const content = alertOf(problem, spec);
        const entry = this.#find(content);
        if (entry || isUnlimited(content) || room-- > 0) see(content, entry);
        else leftOut++;
        yield;
      }
      const overflow = overflowAlert(severity, leftOut, spec);
      if (leftOut > 0) see(overflow, this.#entries.get(keyOf(overflow)));
    }
    for (const [key, entry] of this.#entries) {
      const { labels, state, endsAt } = entry.alert;
      const isUnknown = 'part' in labels && silentNodes.includes(labels['name'] ?? '');
      if (seen.has(entry) || endsAt || isUnknown) continue;
      entry.absentSince ??= now;
      if (now.monotonicMs - entry.absentSince.monotonicMs < holdMs) continue;
      if (state === 'Pending') this.#entries.delete(key);
      else entry.alert = { ...entry.alert, endsAt: isoSeconds(entry.absentSince.wallMs) };
    }
  }

  /**
   * The notifications to send, both starts and ends, most severe first. Alerts that the receiver
   * refused come last, the least recently refused first. If a problem ended before its start was
   * sent, its end is held back until `lingerMs` after that start was sent.
   */
  unsent(now: Moment, lingerMs: number): Alert[] {
    return [...this.#entries.values()]
      .filter(({ alert }) => alert.state === 'Unsent' || alert.endsAt)
      .sort((a, b) => rankOf(b.alert.labels['severity']) - rankOf(a.alert.labels['severity']))
      .sort((a, b) => (a.refusedMs ?? -1) - (b.refusedMs ?? -1))
      .flatMap((entry) => {
        const { sentLateMs = -Infinity } = entry;
        const alert = toSend(entry);
        if (alert.state === 'Unsent') return startOf(alert);
        return alert.endsAt && now.monotonicMs - sentLateMs >= lingerMs ? alert : [];
      });
  }

  /** The alerts that the receiver knows as firing. */
  firing(): Alert[] {
    return [...this.#entries.values()]
      .map(toSend)
      .filter(({ state }) => state === 'Sent')
      .map(startOf);
  }

  /** Records that the receiver accepted an alert returned by `unsent`. */
  acknowledge(sent: Alert, now: Moment): void {
    if (sent.endsAt) this.#entries.delete(keyOf(sent));
    const entry = this.#entries.get(keyOf(sent));
    if (entry === undefined) return;
    entry.alert = { ...entry.alert, state: 'Sent' };
    if (entry.alert.endsAt) entry.sentLateMs = now.monotonicMs;
  }

  /**
   * Records that the receiver refused an alert returned by `unsent`, which moves it to the back.
   * The receiver may never accept this alert, and that must not block the others.
   */
  postpone(refused: Alert, now: Moment): void {
    const entry = this.#entries.get(keyOf(refused));
    if (entry) entry.refusedMs = now.monotonicMs;
  }

  /**
   * Finds the entry for a problem. A problem whose severity rises becomes a new alert. If the
   * severity falls, the more severe alert that is already firing is kept.
   */
  #find(content: AlertContent): Entry | undefined {
    const { labels } = content;
    const worse = ALERT_SEVERITIES.slice(rankOf(labels['severity']) + 1)
      .map((severity) => this.#entries.get(keyOf({ labels: { ...labels, severity } })))
      .findLast((entry) => entry && entry.alert.state !== 'Pending' && !entry.alert.endsAt);
    return worse ?? this.#entries.get(keyOf(content));
  }

  #add(content: AlertContent, now: Moment): Entry {
    const alert = { ...content, startsAt: isoSeconds(now.wallMs), state: 'Pending' } as const;
    const entry = { alert, firstSeenMs: now.monotonicMs };
    this.#entries.set(keyOf(content), entry);
    return entry;
  }

  #count(severity: string): number {
    return this.alerts.filter((one) => one.labels['severity'] === severity && !isUnlimited(one))
      .length;
  }
}

/** The identity of an alert. */
export const keyOf = ({ labels }: Pick<Alert, 'labels'>): string =>
  JSON.stringify(labels, Object.keys(labels).sort());

/**
 * Updates the entry of a problem that still exists. Its alert fires after the hold time. It fires
 * again if the cause changes and the new cause lasts (see `UPDATE_HOLDS_MAX`).
 */
function refresh(
  entry: Entry,
  { annotations }: AlertContent,
  { holdMs, nowMs }: { holdMs: number; nowMs: number },
): void {
  const { endsAt: _, ...alert } = entry.alert;
  const cause = causeOf(annotations);
  if (cause !== causeOf(entry.latest ?? {})) entry.causeSinceMs = nowMs;
  entry.latest = annotations;
  entry.absentSince = undefined;
  const { causeSinceMs = nowMs, updates = 0 } = entry;
  const isPending = alert.state === 'Pending';
  const told = causeOf(alert.annotations);
  const waitMs = backoffMs(updates, { initialMs: holdMs, maxMs: UPDATE_HOLDS_MAX * holdMs });
  const fires = isPending
    ? nowMs - entry.firstSeenMs >= holdMs
    : told !== undefined && told !== cause && nowMs - causeSinceMs >= waitMs;
  if (fires && !isPending) entry.updates = updates + 1;
  if (fires) entry.alert = { ...alert, annotations, state: 'Unsent' };
  else entry.alert = told === undefined ? { ...alert, annotations } : alert;
}

/** The summary without counts and ages, and without the unit or noun after each. */
const causeOf = ({ summary }: Alert['annotations']): string | undefined =>
  summary?.replace(/(?<![\w-])(\d[\w.:%-]*( [a-z]+)? ?)+/g, '#');

/**
 * The alert with its latest annotations. A default summary is needed because a new leader may have
 * loaded the alert from `status.furtherAlerts`, which stores no annotations.
 */
function toSend({ alert, latest = alert.annotations }: Entry): TrackedAlert {
  const { kind, name, alertname } = alert.labels;
  return { ...alert, annotations: { summary: `${kind} ${name}: ${alertname}`, ...latest } };
}

const rankOf = (severity = ''): number => (ALERT_SEVERITIES as readonly string[]).indexOf(severity);

function startOf({ labels, annotations, startsAt, endsAt }: Alert): Alert {
  return { labels, annotations: { ...annotations, ...(endsAt && { ended: endsAt }) }, startsAt };
}
