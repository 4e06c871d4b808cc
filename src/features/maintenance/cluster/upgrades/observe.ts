/** Gathers the facts for one round. It queries only the nodes whose answers the round needs. */

import { inBatches } from '../../../../../agents/cluster/common/batches.ts';
import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { allPodsOn } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import {
  FORWARDING_REFUSED,
  isNodeReady,
  lacksPodNetwork,
  NETWORK_UNAVAILABLE,
} from '../../../../../agents/common/host-state.ts';
import { type Observed, observeLease } from '../../../../extension/disruption/lease.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { nodeInTurn, UPGRADE_KEYS, type Upgrade } from '../../kinds/upgrade.ts';
import { needsReports } from './decide-upgrade.ts';
import type { UpgradePorts } from './ports.ts';
import { type Answer, idOf, type NodeView, type Order, type World } from './round.ts';

export type Context = ControllerContext & { readonly ports: UpgradePorts };

type Replies = Pick<NodeView, 'report' | 'health'>;

const NOT_ASKED: Observed = {
  voters: { leader: '', groups: [], down: [] },
  down: new Set(),
  holds: [],
  volumes: [],
  lease: undefined,
};

export async function observe(context: Context, upgrade: Upgrade): Promise<World & Observed> {
  const { client, clock, ports } = context;
  const members = ports.members();
  const asks = needsReports(upgrade);
  const said = asks ? await askNodes(context, upgrade) : undefined;
  const situation = asks ? await observeLease(context) : NOT_ASKED;
  const { items: keys } = await client.list(UPGRADE_KEYS.name);
  const nodes = members.map((member) => {
    const node = client.informer('Node').get({ name: member.name });
    return { ...member, isReady: isNodeReady(node ?? {}), ...said?.get(member.name) };
  });
  const witnesses = ports.witnesses().map((witness) => {
    const own = said?.get(witness.name);
    return {
      ...witness,
      isReplica: false,
      isReady: own?.health !== undefined,
      ...own,
    };
  });
  return {
    ...situation,
    nodes,
    witnesses,
    level: ports.level(),
    keys: keys.map(({ spec }) => spec.publicKey.trim()),
    nowMs: clock.nowMs(),
    monotonicMs: clock.monotonicMs(),
  };
}

/** All nodes, and the witnesses that have an installer. */
export const recipientsOf = (ports: UpgradePorts): { readonly name: string }[] => [
  ...ports.members(),
  ...ports.witnesses().filter(({ isTooOld }) => !isTooOld),
];

/** Sends the orders, and returns the answers of the nodes that replied. */
export async function send(context: Context, orders: readonly Order[]): Promise<Answer[]> {
  const { ports, signal } = context;
  const answers: Answer[] = [];
  await inBatches(orders, async ({ node, order }) => {
    signal.throwIfAborted();
    const report = await ports.installers
      .send(node, order, signal)
      .catch(logSilence(context, node));
    if (report) answers.push({ node, order, report });
  });
  return answers;
}

async function askNodes(context: Context, upgrade: Upgrade): Promise<Map<string, Replies>> {
  const said = new Map<string, Replies>();
  const turn = nodeInTurn(upgrade);
  if (turn) {
    const own = await ask(context, turn.name, turn.baseline?.time);
    said.set(turn.name, own);
    // The other nodes' reports are needed only until this node's installation has begun.
    if (own.report === undefined || own.report.installation?.id === idOf(upgrade)) return said;
  }
  const others = recipientsOf(context.ports).filter(({ name }) => !said.has(name));
  await inBatches(others, async ({ name }) => said.set(name, await ask(context, name)));
  return said;
}

/**
 * Asks a node for its installer report and its health. Pods that were created after `until` do not
 * count as unready.
 */
async function ask(context: Context, name: string, until?: string): Promise<Replies> {
  const { client, ports, signal } = context;
  const [[answer], own] = await Promise.all([
    send(context, [{ node: name, order: { action: 'report' } }]),
    ports.healthOf(name, signal).catch(logSilence(context, name)),
  ]);
  if (own === undefined) return { report: answer?.report };
  const unreadyPods = [...allPodsOn(client.informer('Pod'), name)]
    .filter((pod) => isPodActive(pod) && !isPodReady(pod))
    .filter(
      ({ metadata }) => until === undefined || (metadata.creationTimestamp ?? '') < until,
    ).length;
  const stored = client.informer('Node').get({ name });
  // Another firewall is no fault of the upgrade, although release 0.5.0 did not report it this way.
  const isCutOff =
    lacksPodNetwork(stored ?? {}) &&
    findCondition(stored, NETWORK_UNAVAILABLE)?.reason !== FORWARDING_REFUSED;
  const faults = isCutOff ? [...own.faults, NETWORK_UNAVAILABLE] : own.faults;
  return { report: answer?.report, health: { incarnation: own.incarnation, faults, unreadyPods } };
}

/**
 * Logs at debug level only, because every node is unreachable for a while during its upgrade.
 * `decideUpgrade` reports a node that stays unreachable.
 */
function logSilence({ logger }: Context, node: string): (error: unknown) => undefined {
  return (error) =>
    void logger.debug({ nodeName: node, reason: messageOf(error) }, 'a node did not answer');
}
