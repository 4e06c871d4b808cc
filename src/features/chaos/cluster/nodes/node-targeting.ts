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
import type { Timer } from '../../../../lib/clock.ts';
import { runInSharedBudget, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import type { ExperimentRecordSpec, Obstacle } from '../../kinds/experiment-record.ts';
import { CHAOS_KINDS } from '../../kinds/kinds.ts';
import { durationMsOf, ignoresBudgets, takesPods } from '../../kinds/node-chaos.ts';
import type { NodeChaosSpec } from '../../kinds/schemas/node-chaos.ts';
import type { Experiment } from '../../kinds/status.ts';
import { injectionsOfKind, recordsOfKind } from '../common/injections.ts';
import type { Choice, ChoiceRequest, Instructions, Targeting } from '../common/targeting.ts';
import { BudgetGuard } from '../pods/budget-guard.ts';
import {
  chooseNodes,
  costsQuorum,
  type NodeChoice,
  type NodeFacts,
  type NodeWorld,
  type Occupant,
  takesVote,
} from './choose-nodes.ts';
import { nodeOrderOf } from './node-order.ts';
import type { NodeChaosPorts } from './ports.ts';

type Occupants = Map<string, Occupant & { readonly takesPods: boolean }>;
type World = Omit<NodeWorld, 'occupants'> & { readonly occupants: Occupants };
type Due = {
  readonly experiment: Experiment<NodeChaosSpec>;
  readonly record: ExperimentRecordSpec;
  readonly nodes: readonly string[];
};

/** No object tells when a witness answers again. */
const RETRY_MS = 2000;
/** Enough for a server's reboot. A node that learns of the order later must not carry it out. */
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
  };
}

async function choose(
  context: ControllerContext,
  ports: NodeChaosPorts,
  { experiment, seed }: ChoiceRequest<NodeChaosSpec>,
): Promise<Choice> {
  const world = await observe(context, ports, []);
  const choice = await chooseGuarded(context, { experiment, seed }, world);
  if (choice.blocked) return { targets: [], blocked: choice.blocked };
  return { targets: choice.nodes.map((name) => ({ id: name, selectorKey: '.', nodeName: name })) };
}

/** Asks the guards again, as the last step: a pause or a change of leader may have followed the choice. */
async function instruct(
  context: ControllerContext,
  ports: NodeChaosPorts,
  { experiment, record, nodes }: Due,
): Promise<Instructions> {
  const { client } = context;
  const { spec } = experiment;
  const order = spec.action !== 'drain' && (await nodeOrderOf({ client, ports }, spec, record));
  const world = await observe(context, ports, nodes);
  const named = { ...experiment, spec: { ...spec, mode: 'all', target: { nodes } } } as const;
  const { blocked } = await chooseGuarded(context, { experiment: named, seed: '' }, world);
  if (blocked) return { blocked };
  const outlastsSilence =
    spec.allowQuorumLoss === true && takesVote(spec) && costsQuorum(nodes, world);
  return order ? { nodeOrder: { ...order, outlastsSilence } } : {};
}

/** `own` are nodes that the asking experiment has chosen and not hit. They count as free. */
async function observe(
  context: ControllerContext,
  ports: NodeChaosPorts,
  own: readonly string[],
): Promise<World> {
  const { client, signal } = context;
  for (const read of ['Node', 'Pod', 'PodDisruptionBudget'] as const) {
    await client.informer(read).whenIndexed(signal);
  }
  // In this order: a voter whose experiment ends in between is counted as one or the other.
  const occupants = occupantsOf(client);
  for (const name of own) occupants.delete(name);
  const voters = await ports.observeVoters();
  return { nodes: await runInSharedBudget(context, nodeFactsOf(client)), voters, occupants };
}

async function chooseGuarded(
  context: ControllerContext,
  { experiment, seed }: Omit<ChoiceRequest<NodeChaosSpec>, 'chosen'>,
  world: World,
): Promise<NodeChoice> {
  const choice = chooseNodes(experiment.spec, seed, world);
  if (choice.blocked || !takesPods(experiment.spec) || ignoresBudgets(experiment)) return choice;
  const steps = whyBudgetBreaks(context.client, choice.nodes, world.occupants);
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

/** The nodes that experiments have chosen and not yet left. */
function occupantsOf(client: Client): Occupants {
  const occupants: Occupants = new Map();
  const occupy = (node: string, experiment: string, spec: NodeChaosSpec) =>
    occupants.set(node, { experiment, takesVote: takesVote(spec), takesPods: takesPods(spec) });
  for (const { spec: record } of recordsOfKind(client, 'NodeChaos')) {
    if (record.endedAtMs !== undefined) continue;
    const { name, uid } = record.experiment;
    const experiment = client.informer(CHAOS_KINDS.NodeChaos).get({ name });
    if (experiment?.metadata.uid !== uid) continue;
    for (const { id, done } of record.targets) if (!done) occupy(id, name, experiment.spec);
  }
  for (const { spec, status } of injectionsOfKind(client, 'NodeChaos')) {
    if (!status?.ended) occupy(spec.nodeName, spec.experiment.name, spec.fault as NodeChaosSpec);
  }
  return occupants;
}

function* whyBudgetBreaks(
  client: Client,
  targets: readonly string[],
  occupants: Occupants,
): Steps<Obstacle | undefined> {
  const pods = client.informer('Pod');
  const disrupted = new Set<string>();
  for (const [node, occupant] of occupants) {
    if (!occupant.takesPods) continue;
    for (const { metadata } of podsOn(pods, node)) disrupted.add(metadata.uid ?? '');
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
