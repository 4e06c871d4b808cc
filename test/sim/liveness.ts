/**
 * The second phase: a quorum is healed, the others have failed for good. Within bounded time there
 * must be a leader, new writes and reads must succeed, and all members of the quorum must have
 * equal states. With a witness that votes, the group must then survive the loss of its leader.
 */

import type { NodeId } from '../../raft/types.ts';
import { stageOf } from '../../src/encryption/key-set.ts';
import type { Random } from '../../src/lib/random.ts';
import type { Checkers } from './checkers/checkers.ts';
import { parseConfig } from './checkers/history.ts';
import { isQuorum, votersOf } from './checkers/quorums.ts';
import type { Client } from './clients/client.ts';
import { chooseCore, configsAhead, whyNobodyIsElectable } from './core-group.ts';
import { leaderOf, UNNOTICED_MS } from './faults/nemesis.ts';
import type { Host } from './machine/host.ts';
import type { SimNetwork } from './machine/network.ts';
import type { Process } from './machine/process.ts';
import { idsOf, splitAtWitness } from './witness-split.ts';
import type { SwarmOptions } from './world/swarm.ts';
import { shuffled } from './world/swarm.ts';
import type { World } from './world/world.ts';

export type LivenessComponents = {
  readonly world: World;
  readonly random: Random;
  readonly network: SimNetwork;
  readonly checkers: Checkers;
  readonly hosts: ReadonlyMap<NodeId, Host>;
  readonly clients: readonly Client[];
  readonly options: SwarmOptions;
  /** Runs the world until `done` or for `limitMs`; returns whether it was done. */
  readonly runUntil: (done: () => boolean, limitMs: number) => Promise<boolean>;
};

/** Election timeouts allowed per step, plus time for each entry to replicate. */
const ELECTIONS_MAX = 60;
const ENTRY_MS = 60;
/** Longest timeout of a request or a transfer in the product before it is retried. */
const WAITS_MS = 20_000;
/** A new leader's clock may be behind by five minutes, and it may ask only once a minute. */
const ROTATION_MS = 360_000;
/** Longest start of a process. */
const STAND_STILL_MS = 5_000;
/** Time without requests after which a witness rests. */
const IDLE_MS = 1_500;
/** Longest time for which replicas are left behind: shorter than their replacement takes. */
const BEHIND_MS = 1_500;

/** Ends the run with a failure if the group does not recover. */
export async function requireLiveness(components: LivenessComponents): Promise<void> {
  const { world, network, hosts, checkers } = components;
  world.calm = true;
  await standStill(components);
  const latest = parseConfig(checkers.history.lastConfig.what);
  const core = chooseCore(latest, hosts, components);
  for (const host of hosts.values()) {
    if (core.has(host.id)) continue;
    host.crash();
    host.frozen = true;
  }
  network.calmDown(core);
  world.trace('sim', 'liveness', `core=${[...core].join()}`);
  await requireService(components, core);
  await settle(components, core);
  // Cuts the power of all machines at once: everything acknowledged must be on the disks.
  world.trace('sim', 'blackout', '');
  world.count('blackout');
  for (const node of core) hosts.get(node)?.crash({ power: true });
  for (const node of shuffled(components.random, [...core])) hosts.get(node)?.start();
  for (const client of components.clients) client.start();
  await requireService(components, core);
  await settle(components, core);
  if (components.options.witnesses.enabled) await requireFailOver(components, core);
}

/**
 * Heals all voters. Then the leader loses its power, while the witness rests or after the two have
 * committed without the other replicas; those must go on with the witness.
 */
async function requireFailOver(components: LivenessComponents, core: Set<NodeId>): Promise<void> {
  const { world, hosts, network, random, clients, checkers, runUntil } = components;
  const voters = votersOf(new Set(), parseConfig(checkers.history.lastConfig.what));
  for (const host of hosts.values())
    if (voters.has(host.id) && !host.lost) heal(components, core, host);
  const running = () => processesOf(components, core).length === core.size;
  await runUntil(running, STAND_STILL_MS);
  await converge(components, core);
  await runUntil(() => false, IDLE_MS);
  const split = splitAtWitness(leaderOf(hosts.values()), hosts, random);
  if (split === undefined) return;
  const { ahead, behind, witnesses } = split;
  const survivors = idsOf(behind, witnesses);
  const isBehind = random.chance(0.7);
  if (isBehind) {
    network.calmDown(idsOf(ahead, witnesses));
    for (const client of clients) client.start();
    await runUntil(() => false, random.float() * BEHIND_MS);
  }
  // The autopilot may have begun a change meanwhile.
  const configs = processesOf(components, idsOf(ahead, behind, witnesses)).flatMap((process) =>
    configsAhead(process, world),
  );
  if (configs.every((config) => isQuorum(config, survivors))) {
    world.count(isBehind ? 'fail-over to a replica that is behind' : 'fail-over from rest');
    world.trace('sim', 'fail-over', `survivors=${[...survivors].join()}`);
    for (const host of hosts.values()) {
      if (survivors.has(host.id)) continue;
      host.crash({ power: true });
      host.frozen = true;
      core.delete(host.id);
    }
  }
  network.calmDown(core);
  if (!isBehind) for (const client of clients) client.start();
  await requireService(components, core);
  await settle(components, core);
}

/**
 * All processes run without connections, so that their configurations and logs can be inspected.
 */
async function standStill(components: LivenessComponents): Promise<void> {
  const { world, hosts, network, runUntil } = components;
  world.trace('sim', 'stand-still', '');
  network.calmDown(new Set());
  await healMachines(components);
  // By then no member counts another as present, or leads because of it.
  await runUntil(() => false, UNNOTICED_MS);
  const leads = (host: Host) => {
    const status = host.process?.status;
    return status?.role === 'leader' && status.confState.voters.length > 1;
  };
  await runUntil(() => ![...hosts.values()].some(leads), WAITS_MS);
  // Processes that were about to end at the start of this phase have ended by now.
  await healMachines(components);
}

/** Ends the passing faults of all machines, and waits until their processes run. */
export async function healMachines({ hosts, runUntil }: LivenessComponents): Promise<void> {
  for (const host of hosts.values()) {
    host.disk.stalled = false;
    host.disk.trouble = 'none';
    host.forgetDeeds();
    host.start();
    host.slowDown(0);
    host.resume();
  }
  const running = () =>
    [...hosts.values()].every((host) => host.lost || host.process !== undefined);
  await runUntil(running, STAND_STILL_MS);
}

/** Requires that new writes and reads succeed. */
async function requireService(components: LivenessComponents, core: Set<NodeId>): Promise<void> {
  const { checkers, runUntil, world } = components;
  const { writes, reads } = checkers.clients;
  const served = () => checkers.clients.writes > writes && checkers.clients.reads > reads;
  while (!(await runUntil(served, limitOf(components)))) {
    const reason = whyNobodyIsElectable(processesOf(components, core));
    const led = leaderOf(components.hosts.values()) !== undefined;
    if (reason !== undefined && !led && widen(components, core)) {
      world.count(`liveness widened: ${reason}`);
      world.trace('sim', 'widen', `core=${[...core].join()} reason=${reason}`);
      continue;
    }
    fail(components, core, 'a healthy quorum elects a leader and serves writes and reads');
    return;
  }
}

/** Stops the clients, and requires equal states. */
async function settle(components: LivenessComponents, core: Set<NodeId>): Promise<void> {
  const { clients, runUntil } = components;
  for (const client of clients) client.stop();
  if (!(await runUntil(() => clients.every((client) => client.idle), limitOf(components)))) {
    fail(components, core, 'every request of a client is answered');
  }
  await requireRotated(components, core);
  await converge(components, core);
}

async function converge(components: LivenessComponents, core: Set<NodeId>): Promise<void> {
  const { checkers, runUntil } = components;
  const { lastIndex } = checkers.history;
  const difference = () => whatDiffers(components, core, lastIndex);
  const alike = () => difference() === undefined;
  if (!(await runUntil(alike, limitOf(components)))) {
    fail(components, core, `members converge: ${difference()}`);
  }
  for (const process of processesOf(components, core)) {
    const { stateIndex: applied, isWitness } = process;
    if (isWitness) continue;
    const difference = checkers.history.difference(process.state, applied);
    if (difference === undefined) continue;
    const facts = { member: process.id, difference, applied };
    checkers.fail('writes survive', 'the state is that of the committed history', facts);
  }
}

/** Requires that the newest rotation ends, with all healthy members on the new keys. */
async function requireRotated(components: LivenessComponents, core: Set<NodeId>): Promise<void> {
  const { checkers, runUntil } = components;
  const unfinished = () => {
    const { voters, learners } = parseConfig(checkers.history.lastConfig.what);
    const stages = processesOf(components, core).flatMap(({ id, keyring }) =>
      keyring && [...voters, ...learners].includes(id)
        ? [[id, stageOf(keyring.keys)] as const]
        : [],
    );
    return checkers.rotation.unfinished(new Map(stages));
  };
  const isOver = () => unfinished() === undefined;
  if (isOver() || (await runUntil(isOver, limitOf(components) + ROTATION_MS))) return;
  fail(components, core, `a rotation ends: ${unfinished()}`);
}

/**
 * A witness and a store have to reach `leastIndex` only: while a singleton writes, a distant witness
 * never catches up, and a store is always a page behind.
 */
function whatDiffers(
  components: LivenessComponents,
  core: Set<NodeId>,
  leastIndex: number,
): string | undefined {
  const leader = leaderOf(components.hosts.values())?.process;
  if (leader === undefined) return 'there is no leader';
  if (leader.isWitness) return 'a witness leads';
  const { confState, commit, lastIndex, term, transferTarget } = leader.status;
  if (confState.votersOutgoing.length > 0) return 'the group is in a joint configuration';
  if (transferTarget !== undefined) return 'a hand-over does not end';
  if (commit !== lastIndex) return `the leader committed ${commit} of ${lastIndex}`;
  const { floor } = components.checkers.clients;
  if (leader.state.revision() < floor) return 'the leader lacks what was answered';
  for (const process of processesOf(components, core)) {
    const { id, applied } = process;
    if (!confState.voters.includes(id) && !confState.learners.includes(id)) continue;
    const lags = process.isWitness ? applied < leastIndex : applied !== commit;
    if (lags) return `${id} applied ${applied} of ${commit}`;
    if (process.stateIndex < leastIndex) return `the store of ${id} is at ${process.stateIndex}`;
    if (process.status.term !== term) return `${id} is in term ${process.status.term} of ${term}`;
    if (process.status.leader !== leader.id) return `${id} does not follow ${leader.id}`;
  }
  return undefined;
}

/** Heals one more member. False if there is none. */
function widen(components: LivenessComponents, core: Set<NodeId>): boolean {
  const { hosts, random } = components;
  const left = [...hosts.values()].filter((host) => !core.has(host.id) && !host.lost);
  const [next] = shuffled(random, left);
  if (next !== undefined) heal(components, core, next);
  return next !== undefined;
}

function heal({ network }: LivenessComponents, core: Set<NodeId>, host: Host): void {
  core.add(host.id);
  host.frozen = false;
  host.start();
  network.calmDown(core);
}

export function processesOf({ hosts }: LivenessComponents, core: ReadonlySet<NodeId>): Process[] {
  const processes: Process[] = [];
  for (const node of core) {
    const process = hosts.get(node)?.process;
    if (process !== undefined) processes.push(process);
  }
  return processes;
}

export function limitOf({ options, hosts }: LivenessComponents): number {
  const electionMs = options.electionTicks * options.tickMs;
  const lengths = [...hosts.values()].map((host) => host.process?.log.lastIndex ?? 0);
  return electionMs * ELECTIONS_MAX + Math.max(...lengths) * ENTRY_MS + WAITS_MS;
}

export function fail(components: LivenessComponents, core: ReadonlySet<NodeId>, law: string): void {
  const members = processesOf(components, core).map((process) => {
    const { role, term, leader, commit, applied, lastIndex, confState } = process.status;
    const voters = `${confState.voters.join()}|${confState.votersOutgoing.join()}`;
    return `${process.id}: ${role} term=${term} leader=${leader} commit=${commit} applied=${applied} last=${lastIndex} voters=${voters}`;
  });
  const limitMs = limitOf(components);
  components.checkers.fail('liveness', law, { limitMs, members: members.join('; ') });
}
