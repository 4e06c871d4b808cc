/**
 * Feature levels: the formats that a member may write. Every stored or sent format has the level at
 * which it is first written (LEVELS); every member supports a range of levels; the cluster's level
 * is part of the replicated state, and the leader raises it by a log entry once every member
 * supports the next one. No format is written before the cluster has reached its level. So members
 * of two releases work together, and an upgraded one may be downgraded, until the level is raised:
 * it is never lowered.
 */

import { SkeinError } from '../lib/errors.ts';

/** The levels a member supports, both ends included. */
export type LevelRange = { readonly min: number; readonly max: number };

/** All levels, with the release that introduced each and the formats first written at it. */
export const LEVELS: Readonly<
  Record<number, { readonly release: string; readonly brings: string }>
> = {
  1: { release: '0.1', brings: 'log, snapshots, messages and commands of the first release' },
  2: {
    release: '0.2',
    brings:
      'entries of the group itself (the level), snapshots that say their level, encrypted values, ids of removed members',
  },
  3: { release: '0.3', brings: 'IPv6 ranges, and the record of a second address family' },
  4: {
    release: '0.4',
    brings:
      'liveness without the gossiped heartbeat, PodRanges, envelopes with new keys, workers, witnesses, chaos experiments',
  },
  5: {
    release: '0.5',
    brings: 'lineages of logs, generations of the copies of volumes, deleted volumes',
  },
};

/** The level from which on values may be encrypted in the log and in snapshots. */
export const ENCRYPTION_LEVEL = 2;

/** The level from which on a group records removed members. */
export const REMEMBERING_LEVEL = 2;

/** The level from which on a cluster may have IPv6 ranges. */
export const IPV6_LEVEL = 3;

/** From this level on every member can compile the CEL rules of the Gateway API's definitions. */
export const GATEWAY_LEVEL = 3;

/**
 * From this level on no member needs periodic messages from every other, and Raft's messages omit
 * the ids of sender and receiver.
 */
export const QUIET_LEVEL = 4;

/** From this level on every member treats the addresses of a PodRange as those of pods. */
export const POD_RANGES_LEVEL = 4;

/** From this level on the CA, the token key and the cluster key may be replaced. */
export const ROTATION_LEVEL = 4;

/** From this level on a cluster may have workers, and join tokens that grant no keys. */
export const WORKERS_LEVEL = 4;

/** From this level on a group may have witnesses. */
export const WITNESS_LEVEL = 4;

/** From this level on every member checks chaos experiments, and carries them out. */
export const CHAOS_LEVEL = 4;

/** From this level on every member can lead a Schedule of GameDays. */
export const SCHEDULED_GAME_DAYS_LEVEL = 5;

/** From this level on every member can lead the controllers of volumes, backups, upgrades and charts. */
export const OWN_KINDS_LEVEL = 4;

/** From this level on every member checks its log and its copies of volumes against the others'. */
export const INTEGRITY_LEVEL = 5;

/** From this level on the key of a hub or of a site may be replaced. */
export const FLEET_ROTATION_LEVEL = 5;

/** From this level on every member names a Bundle's image by its variants. */
export const IMAGE_VARIANTS_LEVEL = 5;

/** From this level on every member of a hub obeys a Bundle's overlays, values by site and dependencies. */
export const OVERLAYS_LEVEL = 5;

/** From this level on every replica gives trusted workers the routes and pools that they serve. */
export const WORKER_SERVING_LEVEL = 5;

/** From this level on every member routes further ServiceCIDRs, and respects IPAddresses. */
export const SERVICE_CIDRS_LEVEL = 5;

/** The levels that this release supports. */
export const OUR_LEVELS: LevelRange = { min: 1, max: 5 };

/** The levels of a member that does not serve MEMBER_LEVELS: the first release had none. */
export const FIRST_LEVELS: LevelRange = { min: 1, max: 1 };

/**
 * Returns the error of a member with `range` in a cluster at `level`; undefined if it supports it.
 */
export function levelFault(
  level: number,
  range: LevelRange,
  product: string,
): SkeinError | undefined {
  const { min, max } = range;
  if (level >= min && level <= max) return undefined;
  const known = `this version of Skein (${product}) understands levels ${min} to ${max}`;
  const release = LEVELS[level]?.release;
  const cluster = `the cluster is at feature level ${level}${release ? ` (release ${release})` : ''}`;
  const remedy =
    level > max
      ? `start this node with a version that understands level ${level}; a level is never lowered, so an older version cannot come back to this cluster`
      : `upgrade through a version that understands both levels ${level} and ${min}, on all nodes, until skein status -o json shows level ${min}; then upgrade to this version`;
  return unsupported(`${cluster}, and ${known}: ${remedy}`);
}

/** Refuses a command that members of an older release would not support: throws config-invalid. */
export function requireLevel(level: number, needed: number): void {
  if (level >= needed) return;
  const why = `the cluster is at feature level ${level}, and this needs level ${needed}, which it reaches by itself when every node runs this release`;
  throw new SkeinError('config-invalid', why);
}

/** Returns the error for stored or received data in an unknown format. */
export function unsupported(text: string): SkeinError {
  return new SkeinError('version-unsupported', text);
}

/** Returns the error for a file of a later version: `what` was found, `known` is supported. */
export function laterVersion(what: string, known: string): SkeinError {
  return unsupported(
    `${what}, written by a later version of Skein; this one knows ${known}: start this node with the version that wrote it`,
  );
}

/**
 * Returns the highest level that all of `ranges` include, or undefined if one of them is unknown.
 */
export function commonLevel(ranges: readonly (LevelRange | undefined)[]): number | undefined {
  let level = Number.POSITIVE_INFINITY;
  for (const range of ranges) {
    if (range === undefined) return undefined;
    level = Math.min(level, range.max);
  }
  return Number.isFinite(level) ? level : undefined;
}

/** Parses a range from the network; undefined if it is malformed. */
export function parseLevels(value: unknown): LevelRange | undefined {
  const { min, max } = (value ?? {}) as Partial<Record<keyof LevelRange, unknown>>;
  if (!isLevel(min) || !isLevel(max) || min > max) return undefined;
  return { min, max };
}

const isLevel = (value: unknown): value is number =>
  Number.isSafeInteger(value) && (value as number) >= 1;
