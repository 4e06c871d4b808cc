/** Names the chaos experiment from which a pod, a Service or a node suffers. */

import { matchesLabels } from '../../../../agents/cluster/common/selector-index.ts';
import type { Informer, KindName } from '../../../client/types.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { ExperimentRecord } from '../../../resources/chaos/experiment-record.ts';
import { CHAOS_KINDS, type ChaosKind } from '../../../resources/chaos/kinds.ts';
import type { Node, Pod, Service } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import { isFault } from '../common/diagnosis.ts';
import type { Diagnosis, Explainer, World } from '../common/explainer.ts';
import { countOf, refOf, titleOf } from '../common/refs.ts';
import { type AnyExperiment, CHAOS_REASON, pauseRemedy, titleWithAction } from './experiment.ts';

type Disturbance = {
  readonly experiment: AnyExperiment;
  /** Follows the object's title, and is followed by the experiment's: `is a target of`. */
  readonly relation: string;
  /** True if the fault explains a failure of the object; otherwise it only may. */
  readonly isCause: boolean;
};

type Running = { readonly record: ExperimentRecord; readonly experiment: AnyExperiment };

const INDEX = 'why/chaos-target';
/** Between the clocks of leader and node, and for a timestamp in whole seconds. */
const SLACK_MS = 2_000;
const SIGKILL_EXIT_CODE = 137;

export const withPodChaos = (explainer: Explainer<Pod>) => withChaos(explainer, disturbanceOfPod);
export const withNodeChaos = (explainer: Explainer<Node>) =>
  withChaos(explainer, disturbanceOfNode);
export const withServiceChaos = (explainer: Explainer<Service>) =>
  withChaos(explainer, disturbanceOfService);

function withChaos<T extends KubeObject>(
  explainer: Explainer<T>,
  disturbanceOf: (object: T, world: World) => Steps<Disturbance | undefined>,
): Explainer<T> {
  return {
    ...explainer,
    *explain(object, world) {
      const own = yield* explainer.explain(object, world);
      const disturbance =
        own.reason === CHAOS_REASON ? undefined : yield* disturbanceOf(object, world);
      return disturbance ? amend(own, disturbance, world) : own;
    },
  };
}

function amend(
  own: Diagnosis,
  { experiment, relation, isCause }: Disturbance,
  world: World,
): Diagnosis {
  const culprit = refOf(experiment);
  const isVisible = world.mayRead(culprit);
  const named = isVisible ? titleWithAction(experiment) : 'a chaos experiment';
  const text = `${titleOf(own.subject)} ${relation} ${named}`;
  const isOver = experiment.status?.phase === 'Finished';
  const pause = isVisible && !isOver ? [pauseRemedy(experiment)] : [];
  if (!isFault(own) && isOver) return { ...own, evidence: [{ text }, ...own.evidence] };
  if (isFault(own) && !isCause) {
    return { ...own, cause: `${own.cause}; ${text}`, remedies: [...pause, ...own.remedies] };
  }
  return {
    subject: own.subject,
    severity: isFault(own) ? own.severity : 'warning',
    reason: CHAOS_REASON,
    cause: text,
    evidence: [{ text: own.cause }, ...own.evidence],
    remedies: pause,
    culprit,
  };
}

function* disturbanceOfPod(pod: Pod, world: World): Steps<Disturbance | undefined> {
  let found: Disturbance | undefined;
  for (const { record, experiment } of experimentsOn(world, `pod ${pod.metadata.uid}`)) {
    yield;
    const action = experiment.spec?.action;
    if (action === 'container-kill') {
      const relation = 'had a container killed by';
      if (wasKilledDuring(pod, record)) found ??= { experiment, relation, isCause: true };
    } else if (holds(experiment)) {
      const disturbance = {
        experiment,
        relation: 'is a target of',
        isCause: action === 'pod-failure',
      };
      if (disturbance.isCause) return disturbance;
      if (!found || found.experiment.status?.phase === 'Finished') found = disturbance;
    }
  }
  return found;
}

function* disturbanceOfNode({ metadata }: Node, world: World): Steps<Disturbance | undefined> {
  for (const { experiment } of experimentsOn(world, `node ${metadata.name}`)) {
    yield;
    if (holds(experiment)) return { experiment, relation: 'is a target of', isCause: true };
  }
  return undefined;
}

function* disturbanceOfService(
  { metadata, spec }: Service,
  world: World,
): Steps<Disturbance | undefined> {
  const { selector = {} } = spec;
  if (Object.keys(selector).length === 0) return undefined;
  for (const { record, experiment } of experimentsOn(world, `namespace ${metadata.namespace}`)) {
    yield;
    if (!holds(experiment)) continue;
    const hit = new Set<string>();
    for (const { pod: key } of record.spec.targets) {
      yield;
      if (key === undefined || key.namespace !== metadata.namespace) continue;
      const pod = world.client.informer('Pod').get(key);
      if (pod && matchesLabels(selector, pod.metadata.labels)) hit.add(key.uid);
    }
    const relation = `has ${countOf(hit.size, 'pod')} among the targets of`;
    if (hit.size > 0) return { experiment, relation, isCause: false };
  }
  return undefined;
}

function holds({ status }: AnyExperiment): boolean {
  return ['Injecting', 'Injected', 'Recovering'].includes(status?.phase ?? '');
}

/** True if the last end of one of the pod's containers is the kill that the record tells of. */
function wasKilledDuring({ status }: Pod, { spec }: ExperimentRecord): boolean {
  const { chosenAtMs = Number.NaN, endedAtMs = Number.POSITIVE_INFINITY } = spec;
  const { initContainerStatuses = [], containerStatuses = [] } = status ?? {};
  return [...initContainerStatuses, ...containerStatuses].some(({ state, lastState }) => {
    const end = state?.terminated ?? lastState?.terminated;
    const endMs = Date.parse(end?.finishedAt ?? '');
    const isWithin = endMs >= chosenAtMs - SLACK_MS && endMs <= endedAtMs + SLACK_MS;
    return isWithin && end?.exitCode === SIGKILL_EXIT_CODE;
  });
}

/** The experiments whose record has the value in the index, whether or not the user may get them. */
function* experimentsOn({ client }: World, value: string): Generator<Running> {
  if (!client.definitionOutlines().get({ name: CHAOS_KINDS.ExperimentRecord })) return;
  const informer: unknown = client.informer(CHAOS_KINDS.ExperimentRecord as KindName);
  const records = informer as Informer<ExperimentRecord>;
  records.addIndex(INDEX, targetIndex);
  for (const record of records.scanIndex(INDEX, value)) {
    const { kind, uid } = record.spec.experiment;
    const definition = CHAOS_KINDS[kind as ChaosKind] as KindName;
    const found: unknown = client.informer(definition).get(record.spec.experiment);
    const experiment = found as AnyExperiment | undefined;
    if (experiment?.metadata.uid === uid) yield { record, experiment };
  }
}

function targetIndex({ spec }: ExperimentRecord): readonly string[] {
  return spec.targets.flatMap(({ id, selectorKey, pod }) => {
    if (pod) return [`pod ${pod.uid}`, `namespace ${pod.namespace}`];
    return selectorKey === '.' ? [`node ${id}`] : [];
  });
}
