/** What one receiver has been told and has yet to be told. Pure; the README has the states. */

import type { Findings } from '../../../diagnostics/types.ts';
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
  /** Monotonic. */
  readonly firstSeenMs: number;
  /** When its start was sent, if the problem had ended by then; monotonic. */
  sentLateMs?: number;
  absentSince?: Moment | undefined;
  /** When the receiver last refused it; monotonic. */
  refusedMs?: number;
  /** The annotations as last seen. They are not stored, since their counts and ages keep changing. */
  latest?: Alert['annotations'];
  /** Since when `latest` has named its present cause; monotonic. */
  causeSinceMs?: number;
  /** How often a new cause was sent. */
  updates?: number;
};

/** For each severity, so that warnings never crowd out a failed node. */
export const ALERTS_MAX = 40;

/** The wait for a new cause doubles up to so many holds: one that keeps changing is no flood. */
const UPDATE_HOLDS_MAX = 64;

/** True for an alert that `ALERTS_MAX` does not limit: there are only as many as machines. */
export const isUnlimited = ({ labels }: Pick<Alert, 'labels'>): boolean =>
  ['Site', 'Node'].includes(labels['kind'] ?? '') && 'name' in labels && !('namespace' in labels);

export class Ledger {
  /** By the alerts' labels, the oldest first. */
  readonly #entries = new Map<string, Entry>();

  /** Continues from the `alerts` of another ledger. */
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
   * The starts and ends to send: the most severe first, but refused ones last, in turn. A late
   * start precedes its end by `lingerMs`.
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

  /** The receiver has accepted one of `unsent`. */
  acknowledge(sent: Alert, now: Moment): void {
    if (sent.endsAt) this.#entries.delete(keyOf(sent));
    const entry = this.#entries.get(keyOf(sent));
    if (entry === undefined) return;
    entry.alert = { ...entry.alert, state: 'Sent' };
    if (entry.alert.endsAt) entry.sentLateMs = now.monotonicMs;
  }

  /** The receiver has refused one of `unsent`. It may never accept that one, but all others. */
  postpone(refused: Alert, now: Moment): void {
    const entry = this.#entries.get(keyOf(refused));
    if (entry) entry.refusedMs = now.monotonicMs;
  }

  /** A problem that gets worse is a new alert; one that eases keeps the alert that fires. */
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

/** Updates the entry of a present problem. It fires after the hold time, and again once another cause has lasted. */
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

/** Adds a default summary: a new leader may have read the alert from a group, without annotations. */
function toSend({ alert, latest = alert.annotations }: Entry): TrackedAlert {
  const { kind, name, alertname } = alert.labels;
  return { ...alert, annotations: { summary: `${kind} ${name}: ${alertname}`, ...latest } };
}

const rankOf = (severity = ''): number => (ALERT_SEVERITIES as readonly string[]).indexOf(severity);

function startOf({ labels, annotations, startsAt, endsAt }: Alert): Alert {
  return { labels, annotations: { ...annotations, ...(endsAt && { ended: endsAt }) }, startsAt };
}
