/** What a hub concludes about one site: whether it is a copy, and its conditions. Pure. */

import { isoSeconds } from '../../../../../lib/iso-seconds.ts';
import { findCondition, isConditionTrue } from '../../../../../resources/common/conditions.ts';
import type { Fault } from '../../../kinds/messages.ts';
import { CONNECTED } from '../../../kinds/names.ts';
import {
  OFFLINE_TOLERANCE_SECONDS,
  type RatchetPosition,
  type Site,
  type SiteStatus,
} from '../../../kinds/site.ts';
import { conditionsFor } from '../conditions.ts';
import { COPY_DETECTED, type RatchetClaim, SECTION_REMEDY } from '../wire/protocol.ts';
import { readmissionFault } from './decide-readmission.ts';

/**
 * `unseen`: the site has not connected to this leader. `lost`: its connection has ended. `left`: it
 * has left the fleet. Ages are measured with the monotonic clock.
 */
export type Presence =
  | { readonly kind: 'connected'; readonly version: string }
  | { readonly kind: 'unseen' | 'lost' | 'left'; readonly ageMs: number };

export type SiteFacts = {
  readonly nowMs: number;
  readonly presence: Presence;
  /** The time since the copy in `status.copy` last called, or else since this leader began. */
  readonly copyAgeMs: number;
  /** The time since the site last exceeded a rate limit; Infinity if it never has. */
  readonly throttledAgeMs: number;
  readonly assignmentProblem: string | undefined;
  /** The fault that the site's own reports show, if any. */
  readonly reported: Fault | undefined;
  /** Why the hub accepts no connections. */
  readonly listenProblem: string | undefined;
};

/**
 * How long a site without a connection still counts as connected. `unseen` is long because after
 * the hub's leader has died, a site must notice that, back off, and queue with all other sites.
 */
const GRACE_MS = { lost: 20_000, unseen: 300_000, left: 0 };
/** `status.copy` is cleared after this long without a call. A live copy calls every 5 minutes. */
const COPY_FORGOTTEN_MS = 3_600_000;
const THROTTLE_SHOWN_MS = 60_000;

/**
 * Compares the ratchet position stored at the hub with a site's claim, whose ticket must have been
 * verified. `ahead` means that the hub has signed a later position than it has stored, so it is the
 * hub that was restored, and not the site.
 */
export function compareRatchet(
  stored: RatchetPosition | undefined,
  { ticket, nextMark, isCopy }: RatchetClaim,
): 'current' | 'ahead' | 'copy' {
  if (stored === undefined) return ticket === undefined ? 'current' : 'ahead';
  if (stored.mark === nextMark) return 'current';
  if (isCopy || ticket === undefined) return 'copy';
  if (stored.mark === ticket.mark) return 'current';
  return ticket.count > stored.count ? 'ahead' : 'copy';
}

/** Returns the status, and the delay after which it changes without any event, or Infinity. */
export function decideSiteStatus(
  site: Site,
  facts: SiteFacts,
): { readonly status: SiteStatus; readonly againMs: number } {
  const { presence, nowMs } = facts;
  let againMs = Infinity;
  const isWithin = (ageMs: number, limitMs: number): boolean => {
    if (ageMs < limitMs) againMs = Math.min(againMs, limitMs - ageMs);
    return ageMs < limitMs;
  };
  const { lastContactTime: _, copy: seen, ...kept } = site.status ?? {};
  const copy = seen && isWithin(facts.copyAgeMs, COPY_FORGOTTEN_MS) ? seen : undefined;
  const wasConnected = isConditionTrue(site, CONNECTED);
  const refusal = readmissionFault(site);
  const isOnline =
    presence.kind === 'connected' ||
    (wasConnected && !refusal && isWithin(presence.ageMs, GRACE_MS[presence.kind]));
  const offline = isOnline ? undefined : describeAbsence(site, presence, nowMs);
  const toleranceMs = (site.spec.offlineToleranceSeconds ?? OFFLINE_TOLERANCE_SECONDS) * 1000;
  const since = offline?.time ?? site.metadata.creationTimestamp ?? '';
  const isOverdue =
    offline && (offline.reason === 'Left' || !isWithin(nowMs - Date.parse(since), toleranceMs));
  const fault =
    refusal ??
    (copy && copyFault(site.metadata.name, copy)) ??
    faultOf('HubNotListening', 'The hub accepts no connections:', facts.listenProblem) ??
    (isOverdue ? offline : undefined) ??
    sectionFault(kept, facts) ??
    (isWithin(facts.throttledAgeMs, THROTTLE_SHOWN_MS) ? THROTTLED : facts.reported);
  const status = {
    ...kept,
    ...(presence.kind === 'connected' && { version: presence.version }),
    ...(offline?.time && { lastContactTime: offline.time }),
    ...(copy && { copy }),
    conditions: conditionsFor(site, { offline, fault }, nowMs),
  };
  return { status, againMs };
}

function describeAbsence(
  { metadata, status }: Site,
  { kind, ageMs }: Exclude<Presence, { kind: 'connected' }>,
  nowMs: number,
): Fault & { readonly time?: string | undefined } {
  const before = findCondition({ status }, CONNECTED);
  if (before?.status === 'False') return { ...before, time: status?.lastContactTime };
  if (before === undefined) {
    return {
      reason: 'NeverConnected',
      message: 'The site has not connected yet; run "skein why hub/hub" there.',
    };
  }
  const time = isoSeconds(nowMs - ageMs);
  if (kind === 'left') {
    return {
      time,
      reason: 'Left',
      message: `The site has left the fleet; remove it with "skein fleet revoke ${metadata.name}".`,
    };
  }
  const when = kind === 'lost' ? time : `before ${time}, when the hub's leader started`;
  const remedy = 'check its power and its link.';
  return { time, reason: 'Offline', message: `The site has been offline since ${when}; ${remedy}` };
}

const THROTTLED: Fault = {
  reason: 'Throttled',
  message:
    'The site reports or reconnects too often, so its status lags; look for a link, node or workload at the site that keeps failing and recovering.',
};

/**
 * The command that accepts a site or its copy. If the copy has a retired key, the command must name
 * that key, so that nobody puts a stolen key back in use out of habit.
 */
export const acceptCommand = (name: string, retiredKey: string | undefined): string =>
  `skein fleet accept ${name}${retiredKey === undefined ? '' : ` --key ${retiredKey}`}`;

function copyFault(name: string, { address, key }: NonNullable<SiteStatus['copy']>): Fault {
  const has =
    key === undefined
      ? "this site's key, but not the data that the site had when it last connected"
      : 'a key that this site has replaced';
  const theft = key === undefined ? 'the key was stolen' : 'you did not replace the key';
  return {
    reason: COPY_DETECTED,
    message: `A cluster at ${address} has ${has}, and is refused: one of the two was restored or copied; if it is the right one, run "${acceptCommand(name, key)}". If ${theft}, run "skein fleet revoke ${name}".`,
  };
}

function sectionFault({ refusedReports = {} }: SiteStatus, facts: SiteFacts): Fault | undefined {
  const [name] = Object.keys(refusedReports).sort();
  return name === undefined
    ? faultOf(
        'AssignmentRefused',
        'The site does not store the assignment',
        facts.assignmentProblem,
      )
    : faultOf(
        'ReportRefused',
        `The hub does not store the report "${name}":`,
        refusedReports[name],
      );
}

/**
 * Diagnostics show the text after a message's last semicolon as the remedy. Each message therefore
 * ends with one of these, so that text from a site is never shown as a remedy.
 */
const REMEDIES = {
  HubNotListening: 'free the port on its leader, or change --fleet-port',
  AssignmentRefused: SECTION_REMEDY,
  ReportRefused: SECTION_REMEDY,
};

const faultOf = (
  reason: keyof typeof REMEDIES,
  what: string,
  problem: string | undefined,
): Fault | undefined =>
  problem === undefined
    ? undefined
    : { reason, message: `${what} ${problem}; ${REMEDIES[reason]}.` };
