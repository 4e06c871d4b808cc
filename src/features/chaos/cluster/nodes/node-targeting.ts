/** The targets of NodeChaos: what the choice reads, and the guard of PodDisruptionBudgets. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import {
  addLabelIndex,
  addNodeIndex,
  podsOn,
} from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import { addSelectorIndex } from '../../../../../agents/cluster/common/selector-index.ts';
import type { Client } from '../../../../client/types.ts';
import { spareVotes } from '../../../../extension/disruption/decide-claim.ts';
import type { Hold } from '../../../../extension/disruption/holds.ts';
import {
  type Observed,
  observeLease,
  release,
  take,
} from '../../../../extension/disruption/lease.ts';
import type { Timer } from '../../../../lib/clock.ts';
import { runInSharedBudget, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { ExperimentRecordSpec, Obstacle } from '../../kinds/experiment-record.ts';
import { CHAOS_KINDS, isPaused } from '../../kinds/kinds.ts';
import { durationMsOf, ignoresBudgets, takesPods } from '../../kinds/node-chaos.ts';
import type { NodeChaosSpec } from '../../kinds/schemas/node-chaos.ts';
import type { Experiment } from '../../kinds/status.ts';
import { injectionsOfKind, recordsOf } from '../common/injections.ts';
import type { Choice, ChoiceRequest, Instructions, Targeting } from '../common/targeting.ts';
import { BudgetGuard } from '../pods/budget-guard.ts';
import {
  chooseNodes,
  claimOf,
  type NodeChoice,
  type NodeFacts,
  type NodeWorld,
} from './choose-nodes.ts';
import { nodeOrderOf } from './node-order.ts';
import type { NodeChaosPorts } from './ports.ts';

type Due = {
  readonly experiment: Experiment<NodeChaosSpec>;
  readonly record: ExperimentRecordSpec;
  readonly nodes: readonly string[];
};

/**
 * A blocked experiment is retried on a timer, because no watch event shows that a witness answers
 * again.
 */
const RETRY_MS = 2000;
/**
 * How long the nodes have to finish an action without a duration. It is enough for a server to
 * reboot. A node that learns of its Injection later than this must not carry it out.
 */
const RETURN_MS_MAX = 600_000;

export function nodeTargeting(ports: NodeChaosPorts): Targeting<NodeChaosSpec> {
  let retry = () => {};
  return {
    kind: 'NodeChaos',
    isExclusive: true,
    targetsMayBeDown: true,
    plan: ({ spec }) => ({
      course: 'once',
      durationMs: durationMsOf(spec),
      limitMs: RETURN_MS_MAX,
    }),
    async choose(context, request) {
      const choice = await choose(context, ports, request);
      if (choice.blocked) retry();
      return choice;
    },
    watch({ client, clock }, wake) {
      addLabelIndex(client.informer('Pod'));
      addNodeIndex(client.informer('Pod'));
      addSelectorIndex(client.informer('PodDisruptionBudget'));
      let timer: Timer | undefined;
      retry = () => {
        timer ??= clock.after(RETRY_MS, () => {
          timer = undefined;
          wake(() => true);
        });
      };
      return () => {
        retry = () => {};
        timer?.cancel();
      };
    },
    async instruct(context, experiment, due) {
      const instructions = await instruct(context, ports, { experiment, ...due });
      if (instructions.blocked) retry();
      return instructions;
    },
    release: (context) =>
      release({ ...context, ports }, 'NodeChaos', (hold) => hasReported(context.client, hold)),
  };
}

async function choose(
  context: ControllerContext,
  ports: NodeChaosPorts,
  { experiment, seed }: ChoiceRequest<NodeChaosSpec>,
): Promise<Choice> {
  const world = await observe(context, ports);
  const choice = await chooseGuarded(context, { experiment, seed }, world);
  if (choice.blocked) return { targets: [], blocked: choice.blocked };
  return { targets: choice.nodes.map((name) => ({ id: name, selectorKey: '.', nodeName: name })) };
}

/**
 * Repeats the safety checks right before the Injections are created, and takes the disruption
 * lease. The choice may be old, since a pause or a change of leader may have followed it.
 */
async function instruct(
  context: ControllerContext,
  ports: NodeChaosPorts,
  { experiment, record, nodes }: Due,
): Promise<Instructions> {
  const { client } = context;
  const { spec } = experiment;
  const order = spec.action !== 'drain' && (await nodeOrderOf({ client, ports }, spec, record));
  const world = await observe(context, ports);
  const named = { ...experiment, spec: { ...spec, mode: 'all', target: { nodes } } } as const;
  const { blocked } = await chooseGuarded(context, { experiment: named, seed: '' }, world);
  if (blocked) return { blocked };
  const claim = claimOf(experiment, nodes);
  await take({ ...context, ports }, claim, world);
  const outlastsSilence =
    claim.care === 'reckless' && claim.stops.includes('vote') && spareVotes(world, nodes) < 0;
  return order ? { nodeOrder: { ...order, outlastsSilence } } : {};
}

async function observe(
  context: ControllerContext,
  ports: NodeChaosPorts,
): Promise<NodeWorld & Observed> {
  const { client, signal } = context;
  for (const read of ['Node', 'Pod', 'PodDisruptionBudget'] as const) {
    await client.informer(read).whenIndexed(signal);
  }
  const situation = await observeLease({ ...context, ports });
  return { ...situation, nodes: await runInSharedBudget(context, nodeFactsOf(client)) };
}

async function chooseGuarded(
  context: ControllerContext,
  { experiment, seed }: Omit<ChoiceRequest<NodeChaosSpec>, 'chosen'>,
  world: NodeWorld,
): Promise<NodeChoice> {
  const choice = chooseNodes(experiment, seed, world);
  if (choice.blocked || !takesPods(experiment.spec) || ignoresBudgets(experiment)) return choice;
  const steps = whyBudgetBreaks(context.client, choice.nodes);
  const blocked = await runInSharedBudget(context, steps);
  return blocked ? { blocked } : choice;
}

function* nodeFactsOf(client: Client): Steps<NodeFacts[]> {
  const facts: NodeFacts[] = [];
  for (const node of client.informer('Node').scan()) {
    const { name, labels = {} } = node.metadata;
    const isLost = (findCondition(node, 'Ready')?.status ?? 'Unknown') === 'Unknown';
    facts.push({ name, labels, isLost });
    yield;
  }
  return facts;
}

/**
 * True if the fault has run its course on the node, so that the node's disruption lease can be
 * released early. False after a pause or a deletion, because the node may still be about to reboot.
 */
function hasReported(client: Client, { holder: { name, uid }, node }: Hold): boolean {
  const experiment = client.informer(CHAOS_KINDS.NodeChaos).get({ name });
  if (experiment === undefined || isPaused(experiment)) return false;
  return recordsOf(client, 'NodeChaos', name).some(
    ({ spec }) =>
      spec.experiment.uid === uid && spec.targets.some(({ id, done }) => id === node && done),
  );
}

function* whyBudgetBreaks(client: Client, targets: readonly string[]): Steps<Obstacle | undefined> {
  const pods = client.informer('Pod');
  const disrupted = new Set<string>();
  for (const { spec, status } of injectionsOfKind(client, 'NodeChaos')) {
    if (status?.ended || !takesPods(spec.fault as NodeChaosSpec)) continue;
    for (const { metadata } of podsOn(pods, spec.nodeName)) disrupted.add(metadata.uid ?? '');
    yield;
  }
  const budgets = client.informer('PodDisruptionBudget');
  const guard = new BudgetGuard({ pods, budgets, disrupted, held: new Set() });
  for (const node of targets) {
    for (const pod of podsOn(pods, node)) {
      const obstacle = isPodActive(pod) && isPodReady(pod) ? yield* guard.take(pod) : undefined;
      if (obstacle) return obstacle;
      yield;
    }
  }
  return undefined;
}
