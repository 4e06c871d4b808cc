/**
 * The liveness mode of TigerBeetle's simulator: right after the random faults a quorum is healed,
 * while the other members stay half broken and go on disturbing it. The quorum must serve writes
 * and reads within a bound, however long those faults last. A half-broken leader may stay, but only
 * while it serves its own clients.
 *
 * Members of the quorum may be called unfit, and the main thread of one may be stuck: such members
 * should not lead, but they vote and store entries, so the quorum is still a connected majority.
 */

import type { NodeId } from '../../raft/types.ts';
import { parseConfig } from './checkers/history.ts';
import { isQuorum } from './checkers/quorums.ts';
import type { Client } from './clients/client.ts';
import { chooseCore, configsAhead, whyNobodyIsElectable } from './core-group.ts';
import { leaderOf, UNNOTICED_MS } from './faults/nemesis.ts';
import { fail, healMachines, type LivenessComponents, limitOf, processesOf } from './liveness.ts';
import type { Host } from './machine/host.ts';
import { shuffled } from './world/swarm.ts';

export const LASTING_FAULTS = [
  'dead',
  'stuck thread',
  'hung disk',
  'deaf',
  'mute',
  'some links cut',
  'large frames lost',
  'large packets block',
] as const;

type LastingFault = (typeof LASTING_FAULTS)[number];

/** Acknowledged writes, and as many reads, that count as progress. */
const OPERATIONS = 3;
/** Answers that were under way when the faults began have arrived after this time. */
const UNDER_WAY_MS = 1_000;
/** The time after which a member knows that its main thread is stuck. */
const STUCK_MS = 2_000;

/**
 * Ends the run with a failure if the quorum makes no progress. All faults end afterwards. `probe`
 * is a client that has not started yet: the others may be waiting for a member that has just hung.
 */
export async function requireProgressAmidFaults(
  components: LivenessComponents,
  probe: Client,
): Promise<void> {
  const { world, hosts, network, random, checkers, clients, runUntil } = components;
  const everybody = new Set(hosts.keys());
  world.calm = true;
  network.calmDown(everybody);
  await healMachines(components);
  // Without a pause the faults meet whatever the random faults have left, and after one a leader.
  await runUntil(() => false, random.pick([0, 1_500, 1_500]));
  const leader = leaderOf(hosts.values());
  const core = chooseCoreWithout(random.chance(0.8) ? leader : undefined, components);
  world.trace('sim', 'lasting-faults', `core=${[...core].join()}`);
  const stuck = await maybeStickVoter(components, core);
  for (const node of everybody) if (random.chance(0.2)) world.unfit.add(node);
  const cuts = new Set<string>();
  for (const host of hosts.values()) {
    if (core.has(host.id) || host.lost) continue;
    const faults = shuffled(random, LASTING_FAULTS).slice(0, random.pick([1, 1, 2]));
    for (const fault of faults) begin(fault, host, { ...components, cuts });
  }
  network.cut((from, to) => cuts.has(`${from}>${to}`));
  for (const client of clients) client.stop();
  await runUntil(() => false, UNDER_WAY_MS);
  probe.start();
  const { writes, reads } = checkers.clients;
  const served = () =>
    checkers.clients.writes >= writes + OPERATIONS && checkers.clients.reads >= reads + OPERATIONS;
  await runUntil(served, UNNOTICED_MS);
  const noticedIndex = Math.max(
    ...processesOf(components, everybody).map(({ log }) => log.lastIndex),
  );
  if (await runUntil(served, limitOf(components))) world.count('progress amid lasting faults');
  else {
    const excuse = whyCoreCannotServe(components, { core, stuck, noticedIndex });
    if (excuse !== undefined) world.count(`lasting faults excused: ${excuse}`);
    else fail(components, everybody, 'a connected majority makes progress beside lasting faults');
  }
  probe.stop();
  for (const client of clients) client.start();
  world.unfit.clear();
  world.halfBroken.clear();
  network.mtus.clear();
  for (const host of hosts.values()) {
    host.frozen = false;
    host.disk.setHung(false);
    host.process?.setMainThreadStuck(false);
  }
}

/** Chooses a quorum, without `victim` if the other members allow that. */
function chooseCoreWithout(victim: Host | undefined, components: LivenessComponents): Set<NodeId> {
  const { hosts, checkers } = components;
  const latest = parseConfig(checkers.history.lastConfig.what);
  const others = new Map([...hosts].filter(([, host]) => host !== victim));
  const core = chooseCore(latest, others, components);
  return isEnough(components, core) ? core : chooseCore(latest, hosts, components);
}

/** True if `core` is a quorum of every configuration that one of its members uses or will use. */
function isEnough(components: LivenessComponents, core: ReadonlySet<NodeId>): boolean {
  const { checkers, world } = components;
  const ahead = processesOf(components, core).flatMap((process) => configsAhead(process, world));
  const latest = parseConfig(checkers.history.lastConfig.what);
  return [latest, ...ahead].every((config) => isQuorum(config, core));
}

/**
 * Stops the main thread of one replica of the core, if the core has another. The others of the core
 * then miss the newest entries, so that only the stuck member can be elected.
 */
async function maybeStickVoter(
  { world, hosts, network, random, runUntil }: LivenessComponents,
  core: ReadonlySet<NodeId>,
): Promise<Host | undefined> {
  const replicas = [...hosts.values()].filter(({ id, isWitness }) => core.has(id) && !isWitness);
  if (replicas.length < 2 || !random.chance(0.4)) return undefined;
  const stuck = random.pick(replicas);
  world.count('stuck voter in the quorum');
  world.trace(stuck.id, 'lasting-fault', 'stuck thread');
  world.halfBroken.add(stuck.id);
  stuck.process?.setMainThreadStuck(true);
  await runUntil(() => false, STUCK_MS);
  const others = [...core].filter((node) => node !== stuck.id);
  for (const node of others) network.isolated.add(node);
  await runUntil(() => false, random.float() * 500);
  for (const node of others) network.rejoin(node);
  return stuck;
}

function begin(
  fault: LastingFault,
  host: Host,
  components: LivenessComponents & { readonly cuts: Set<string> },
): void {
  const { world, hosts, network, random, cuts } = components;
  world.count(`lasting fault ${fault}`);
  world.trace(host.id, 'lasting-fault', fault);
  world.halfBroken.add(host.id);
  const inward = [...hosts.keys()].map((other) => `${other}>${host.id}`);
  const outward = [...hosts.keys()].map((other) => `${host.id}>${other}`);
  const cut = (links: readonly string[]) => {
    for (const link of links) cuts.add(link);
  };
  const limitMtu = (blocks: boolean) =>
    network.mtus.set(host.id, { bytes: random.pick([64, 150, 600]), blocks });
  const faults: Record<LastingFault, () => unknown> = {
    dead: () => {
      host.frozen = true;
      host.crash({ power: true });
    },
    'stuck thread': () => host.process?.setMainThreadStuck(true),
    'hung disk': () => host.disk.setHung(true),
    deaf: () => cut(inward),
    mute: () => cut(outward),
    'some links cut': () => cut([...inward, ...outward].filter(() => random.chance(0.3))),
    'large frames lost': () => limitMtu(false),
    'large packets block': () => limitMtu(true),
  };
  faults[fault]();
}

type Situation = {
  readonly core: ReadonlySet<NodeId>;
  readonly stuck: Host | undefined;
  /** The end of the longest log when every leader must have noticed the faults. */
  readonly noticedIndex: number;
};

/** Returns why the core is no working majority after all; undefined if it is one. */
function whyCoreCannotServe(
  components: LivenessComponents,
  { core, stuck, noticedIndex }: Situation,
): string | undefined {
  const { index, what } = components.checkers.history.lastConfig;
  // A member takes no batch while it restores a snapshot, so it is silent until it is restarted.
  if (stuck?.process?.installing) return 'the stuck voter has to restore a snapshot';
  // A leader that has seen the faults must not move the votes to members that have them.
  if (index > noticedIndex) return undefined;
  const { voters } = parseConfig(what);
  const processes = processesOf(components, core);
  const canLead = processes.some(
    ({ id, isWitness }) => voters.includes(id) && !isWitness && id !== stuck?.id,
  );
  if (!canLead || !isEnough(components, core)) return 'the voters had begun to change';
  return whyNobodyIsElectable(processes);
}
