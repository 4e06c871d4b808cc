/** Carries out a network fault on the pods of this node. */

import { type Effect, onlyDrops } from '../../../../faults/network/effect.ts';
import type { FaultLease } from '../../../../faults/types.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { ensureDetour, measureDetour, runTc } from './detour.ts';
import { diversionTable } from './diversion.ts';
import { drainAtEnd } from './drain.ts';
import { dropTables, markTable } from './match-rules.ts';
import { type Flow, placeFlows } from './placement.ts';
import { addBypasses, assignLanes, dropStaleBypasses } from './pod-links.ts';
import { checkAddresses, readCounters, replaceTables } from './tables.ts';
import { laneLines } from './traffic-control.ts';

/**
 * Applies the effect to exactly these flows until the lease's deadline, which `renewNetworkFault`
 * extends. Later calls may change the flows, but a lease keeps its first effect. Rejects with
 * config-invalid for a malformed address or link, and with command-failed or network-failed.
 */
export async function applyPodFault(
  lease: FaultLease,
  effect: Effect,
  flows: readonly Flow[],
): Promise<void> {
  const matches = placeFlows(flows, effect);
  if (matches.length === 0 && !(await lease.names()).includes('tables')) return;
  for (const { pods, peers } of matches) {
    checkAddresses(pods.flatMap(({ ips }) => ips));
    if (peers !== 'all') checkAddresses(peers.map(({ address }) => address));
    const odd = pods.find(({ link }) => !/^\w[\w.-]*$/.test(link));
    if (odd) throw new SkeinError('config-invalid', `${odd.link} is not the name of a link`);
  }
  if (onlyDrops(effect)) {
    return replaceTables(lease, dropTables(matches, effect.loss?.percent ?? 0));
  }
  // The order matters: each part must exist before the next part sends frames to it.
  const detour = await ensureDetour(lease, effect);
  const lanes = await assignLanes(lease, matches);
  await runTc(lanes.flatMap((lane) => laneLines(detour, lane, effect.bucket)));
  await dropStaleBypasses(lease, lanes);
  await replaceTables(lease, [markTable(matches, detour.slot), diversionTable(detour, lanes)]);
  await addBypasses(lease, lanes, detour.slot);
  await drainAtEnd(lease, effect);
}

/** The fault's counters, such as `packetsDropped`. Rejects if a part of the fault is gone. */
export async function measurePodFault(
  lease: FaultLease,
  effect: Effect,
): Promise<Record<string, number>> {
  const counted = await readCounters(lease);
  if (onlyDrops(effect)) return counted;
  const ofDetour = await measureDetour(lease, effect);
  // The detour also counts the path probes of diagnostics, and these do not prove that real traffic
  // was affected. So report nothing until another packet has been marked.
  return counted['marked'] ? ofDetour : {};
}
