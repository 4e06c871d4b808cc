/** Plans the changes of a zone: which object gets each name, and which names go. Pure. */

import { endsStep, type Steps } from '../../../src/lib/event-loop/time-budget.ts';
import { encodeRecord } from '../common/rfc2136/message.ts';
import type { Update } from '../common/rfc2136/name-server.ts';
import { isDomainName, isWithin } from '../common/rfc2136/names.ts';
import type { Zone } from '../common/rfc2136/zone.ts';
import { decideName } from './decide-name.ts';
import { admitClaims, sameRecords } from './name-owner.ts';
import { type NameState, observeName, ownerRecordsAt } from './name-state.ts';
import { ownedBy } from './registry.ts';
import type { Settings } from './settings.ts';
import { type Claim, type Problem, SOURCES } from './sources/claims.ts';

/** The update of one name; without a claim it removes the name. */
export type Change = Update & {
  readonly name: string;
  readonly claim: Claim | undefined;
  readonly bytes: number;
};

export type ZoneInput = {
  readonly zone: Zone;
  readonly claims: ReadonlyMap<string, readonly Claim[]>;
  readonly settings: Pick<Settings, 'naming' | 'owner' | 'policy' | 'ttl'>;
  /** `targetless` of the previous plan. */
  readonly targetless: ReadonlyMap<string, number>;
  /** Monotonic time. */
  readonly nowMs: number;
};

export type ZonePlan = {
  readonly changes: readonly Change[];
  readonly problems: readonly Problem[];
  /** The names whose object has lost its targets, each with the time of that loss. */
  readonly targetless: ReadonlyMap<string, number>;
};

/**
 * How long records are kept after their object has lost its address. They are not removed at once,
 * because resolvers would cache the absence of the name.
 */
export const TARGETLESS_MS_MAX = 300_000;
const BATCH_NAMES_MAX = 50;
/** Below the 65,535 bytes of a DNS message, to leave room for its header, zone and signature. */
const BATCH_BYTES_MAX = 64_000;

/** Compares the claims with the zone. */
export function* planZone(input: ZoneInput): Steps<ZonePlan> {
  const { zone, settings, nowMs } = input;
  const changes: Change[] = [];
  const problems: Problem[] = [];
  const targetless = new Map<string, number>();
  for (const name of yield* namesToDecide(input)) {
    yield;
    const state = observeName(zone, name, settings);
    const claims = input.claims.get(name) ?? [];
    const holder = claims.find((one) =>
      state.ours.some(({ resource }) => resource === one.resource),
    );
    if (holder !== undefined && !hasTargets(holder)) {
      const sinceMs = input.targetless.get(name) ?? nowMs;
      targetless.set(name, sinceMs);
      if (nowMs - sinceMs < TARGETLESS_MS_MAX) continue;
    }
    const withTargets = claims.filter(hasTargets).sort(byPrecedence);
    const { admitted: candidates, problems: refusals } = yield* admitClaims(
      input,
      { name, state },
      withTargets,
    );
    problems.push(...refusals);
    const claim = candidates.find((one) => one === holder && !isGateway(one)) ?? candidates[0];
    if (claim === undefined && !mayRemove(state, settings)) continue;

    const { obstacles, ...update } = decideName({ zone, name, state, claim, settings });
    if (claim !== undefined) problems.push(...problemsOf(claim, candidates, obstacles));
    if (update.updates.length === 0) continue;
    const records = [...update.prerequisites, ...update.updates];
    const bytes = records.reduce((sum, record) => sum + encodeRecord(record).length, 0);
    if (bytes <= BATCH_BYTES_MAX) changes.push({ ...update, name, claim, bytes });
    else if (claim !== undefined)
      problems.push(
        ...problemsOf(claim, [], ['its change exceeds a DNS message: use fewer targets']),
      );
  }
  return { changes, problems, targetless };
}

/**
 * Groups changes into messages. A server checks all prerequisites before the first update, so two
 * changes that concern one name (`a-b` is also the owner record of `b`) never share a message.
 */
export function* batchesOf(changes: readonly Change[]): Iterable<readonly Change[]> {
  let batch: Change[] = [];
  let bytes = 0;
  const names = new Set<string>();
  for (const change of changes) {
    const isFull = batch.length === BATCH_NAMES_MAX || bytes + change.bytes > BATCH_BYTES_MAX;
    if (isFull || change.prerequisites.some(({ name }) => names.has(name))) {
      yield batch;
      batch = [];
      bytes = 0;
      names.clear();
    }
    batch.push(change);
    bytes += change.bytes;
    for (const { name } of change.prerequisites) names.add(name);
  }
  if (batch.length > 0) yield batch;
}

/** The claimed names, and those that our owner records are about. */
function* namesToDecide({ zone, claims, settings }: ZoneInput): Steps<Set<string>> {
  const names = new Set(claims.keys());
  for (const txtName of zone.names()) {
    if (endsStep()) yield;
    if (!ownerRecordsAt(zone, txtName).some(({ owner }) => owner === settings.owner)) continue;
    const name = ownedBy(settings.naming, txtName)?.name ?? '';
    if (isDomainName(name) && isWithin(name, zone.apex)) names.add(name);
  }
  return names;
}

/**
 * True if the policy allows removing an unclaimed name, and all its owner records refer to kinds
 * that are read here. An external-dns with the same owner id may have left records for other kinds.
 */
function mayRemove({ ours }: NameState, { policy }: ZoneInput['settings']): boolean {
  const isRead = (resource: string) => SOURCES.has(resource.split('/')[0] ?? '');
  return policy === 'sync' && ours.every(({ resource }) => isRead(resource));
}

function problemsOf(winner: Claim, all: readonly Claim[], obstacles: readonly string[]): Problem[] {
  const { name, resource } = winner;
  const losers = all.filter((one) => !isGateway(one) && !sameRecords(one, winner));
  const lost = `${name} has the other targets of ${resource}: remove the name from one of the two`;
  return [
    ...obstacles.map((why) => ({
      object: winner.object,
      message: `Cannot publish ${name}: ${why}`,
    })),
    ...losers.map(({ object }) => ({ object, message: lost })),
  ];
}

const hasTargets = ({ records }: Claim) => Object.keys(records).length > 0;

const isGateway = ({ resource }: Claim) => /^(gateway|listenerset)\//.test(resource);

/** Sorts the oldest object first. Gateways come last, so that the annotations of routes apply. */
function byPrecedence(a: Claim, b: Claim): number {
  const rank = (one: Claim) =>
    `${Number(isGateway(one))} ${one.object.metadata.creationTimestamp} ${one.resource}`;
  return rank(a) < rank(b) ? -1 : 1;
}
