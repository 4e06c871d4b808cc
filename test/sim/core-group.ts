/**
 * Chooses the members that must be healthy for the group to make progress, and recognises
 * legitimate obstacles. A configuration takes effect when it is applied, so a member uses its
 * current one, and the next may be in its log already: the chosen members must be a quorum in all
 * of them.
 */

import { changeConfig } from '../../raft/config-change.ts';
import type { ConfState, NodeId } from '../../raft/types.ts';
import type { Random } from '../../src/lib/random.ts';
import { isQuorum, votersOf } from './checkers/quorums.ts';
import type { Host } from './machine/host.ts';
import type { Process } from './machine/process.ts';
import { shuffled } from './world/swarm.ts';
import type { World } from './world/world.ts';

/**
 * Chooses a random quorum of `latest`, and further members that it needs, among the running ones.
 */
export function chooseCore(
  latest: ConfState,
  hosts: ReadonlyMap<NodeId, Host>,
  components: { readonly world: World; readonly random: Random },
): Set<NodeId> {
  const { world, random } = components;
  const core = new Set<NodeId>();
  const needed = [latest];
  for (;;) {
    const lacking = needed.find((config) => !isQuorum(config, core));
    if (lacking === undefined) break;
    const absent = [...votersOf(new Set(), lacking)].filter(
      (node) => !core.has(node) && hosts.get(node)?.lost === false,
    );
    const [next] = shuffled(random, absent);
    if (next === undefined) break;
    core.add(next);
    const process = hosts.get(next)?.process;
    if (process !== undefined) needed.push(...configsAhead(process, world));
  }
  return core;
}

/** Returns the member's current configuration, and later ones in its log. */
export function configsAhead(process: Process, world: World): ConfState[] {
  const configs = [process.status.confState];
  for (let index = process.applied + 1; index <= process.log.lastIndex; index++) {
    const entry = process.log.entryAt(index);
    const current = configs[configs.length - 1];
    if (entry?.kind !== 'config' || current === undefined) continue;
    const outcome = changeConfig(current, world.product.decodeConfChange(entry.data));
    if (outcome.kind === 'changed') configs.push(outcome.confState);
  }
  // A joining member without a configuration waits for a leader.
  return configs.filter(({ voters }) => voters.length > 0);
}

/**
 * Returns a legitimate reason why a healthy quorum has no leader. Undefined if a member can be
 * elected.
 *
 * - A snapshot that was being stored when the quorum was chosen had a configuration of other
 *   members.
 * - The member with the newest log does not know yet that it was made a voter, no other can inform
 *   it, and it refuses its vote to members with an older log.
 */
export function whyNobodyIsElectable(processes: readonly Process[]): string | undefined {
  const all = new Set(processes.map(({ id }) => id));
  let complete = false;
  for (const candidate of processes) {
    const { confState } = candidate.status;
    if (!votersOf(new Set(), confState).has(candidate.id)) continue;
    complete ||= isQuorum(confState, all);
    const supporters = processes.filter((voter) => isUpToDate(candidate, voter));
    if (isQuorum(confState, new Set(supporters.map(({ id }) => id)))) return undefined;
  }
  return complete
    ? 'whoever has the newest log does not know that it is a voter'
    : 'a configuration came into force that needs others';
}

function isUpToDate(candidate: Process, voter: Process): boolean {
  const ours = candidate.log.lastIndex;
  const theirs = voter.log.lastIndex;
  const ourTerm = candidate.log.termAt(ours) ?? 0;
  const theirTerm = voter.log.termAt(theirs) ?? 0;
  return ourTerm > theirTerm || (ourTerm === theirTerm && ours >= theirs);
}
