/** Names the chaos experiment from which a pod, a Service or a node suffers. */

import { isPodReady } from '../../../../agents/cluster/common/pods.ts';
import { matchesLabels } from '../../../../agents/cluster/common/selector-index.ts';
import { isFault } from '../../../diagnostics/why/common/diagnosis.ts';
import type { Diagnosis, Explainer, World } from '../../../diagnostics/why/common/explainer.ts';
import { countOf, refOf, titleOf } from '../../../diagnostics/why/common/refs.ts';
import { groupPods } from '../../../diagnostics/why/common/selected-pods.ts';
import type { Steps } from '../../../lib/event-loop/time-budget.ts';
import type { Node, Pod, Service } from '../../../resources/generated/kinds.ts';
import type { KubeObject } from '../../../resources/types.ts';
import type { ExperimentRecord } from '../kinds/experiment-record.ts';
import { CHAOS_KINDS, type ChaosKind } from '../kinds/kinds.ts';
import type { NetworkChaosSpec } from '../kinds/schemas/pod-faults.ts';
import { isInProgress } from '../kinds/status.ts';
import { BLAMES, type Blame, blameForNode, blameForPod, blameForService } from './blame.ts';
import { type AnyExperiment, CHAOS_REASON, pauseRemedy, titleWithAction } from './experiment.ts';

type Disturbance = {
  readonly experiment: AnyExperiment;
  /** The words between the object's title and the experiment's title, such as `is a target of`. */
  readonly relation: string;
  /** Used only if the object's own diagnosis shows a failure. */
  readonly blame: Blame;
  /** Some of a Service's clients reach none of its pods. Default false. */
  readonly isOutage?: boolean;
};

type Running = { readonly record: ExperimentRecord; readonly experiment: AnyExperiment };

const INDEX = 'why/chaos-target';
/** The tolerance for clock skew between leader and node, and for timestamps in whole seconds. */
const SLACK_MS = 2_000;
const SIGKILL_EXIT_CODE = 137;

export const withPodChaos = (explainer: Explainer<Pod>) => withChaos(explainer, disturbanceOfPod);
export const withNodeChaos = (explainer: Explainer<Node>) =>
  withChaos(explainer, disturbanceOfNode);
export const withServiceChaos = (explainer: Explainer<Service>) =>
  withChaos(explainer, disturbanceOfService);

function withChaos<T extends KubeObject>(
  explainer: Explainer<T>,
  disturbanceOf: (object: T, own: Diagnosis, world: World) => Steps<Disturbance | undefined>,
): Explainer<T> {
  return {
    ...explainer,
    *explain(object, world) {
      const own = yield* explainer.explain(object, world);
      const disturbance =
        own.reason === CHAOS_REASON ? undefined : yield* disturbanceOf(object, own, world);
      return disturbance ? amend(own, disturbance, world) : own;
    },
  };
}

function amend(
  own: Diagnosis,
  { experiment, relation, blame, isOutage }: Disturbance,
  world: World,
): Diagnosis {
  const culprit = refOf(experiment);
  const isVisible = world.mayRead(culprit);
  const named = isVisible ? titleWithAction(experiment) : 'a chaos experiment';
  const text = `${titleOf(own.subject)} ${relation} ${named}`;
  const isOver = experiment.status?.phase === 'Finished';
  const pause = isVisible && !isOver ? [pauseRemedy(experiment)] : [];
  if (isFault(own) ? blame === 'unrelated' : isOver)
    return { ...own, evidence: [{ text }, ...own.evidence] };
  if (isFault(own) && blame === 'suspect') {
    return { ...own, cause: `${own.cause}; ${text}`, remedies: [...pause, ...own.remedies] };
  }
  return {
    subject: own.subject,
    severity: isOutage ? 'error' : isFault(own) ? own.severity : 'warning',
    reason: CHAOS_REASON,
    cause: text,
    evidence: [{ text: own.cause }, ...own.evidence],
    remedies: pause,
    missedProbe: own.missedProbe,
    culprit,
  };
}

function* disturbanceOfPod(pod: Pod, own: Diagnosis, world: World): Steps<Disturbance | undefined> {
  const found: Disturbance[] = [];
  const kills = killTimesMs(pod);
  for (const { record, experiment } of experimentsOn(world, `pod ${pod.metadata.uid}`)) {
    yield;
    const isKill = experiment.spec?.action === 'container-kill';
    if (isKill ? !kills.some((atMs) => isDuring(atMs, record)) : !isInProgress(experiment.status))
      continue;
    const relation = isKill ? 'had a container killed by' : 'is a target of';
    found.push({ experiment, relation, blame: blameForPod(experiment, own, kills.length > 0) });
  }
  return strongest(found);
}

function* disturbanceOfNode(
  { metadata }: Node,
  own: Diagnosis,
  world: World,
): Steps<Disturbance | undefined> {
  const found: Disturbance[] = [];
  for (const { experiment } of experimentsOn(world, `node ${metadata.name}`)) {
    yield;
    if (isInProgress(experiment.status))
      found.push({ experiment, relation: 'is a target of', blame: blameForNode(experiment, own) });
  }
  return strongest(found);
}

/**
 * The disturbance with the strongest blame. Among equals, an experiment that still runs is
 * preferred.
 */
function strongest(found: readonly Disturbance[]): Disturbance | undefined {
  return found.toSorted(
    (a, b) =>
      BLAMES.indexOf(a.blame) - BLAMES.indexOf(b.blame) ||
      Number(isInProgress(b.experiment.status)) - Number(isInProgress(a.experiment.status)),
  )[0];
}

function* disturbanceOfService(
  { metadata, spec }: Service,
  own: Diagnosis,
  world: World,
): Steps<Disturbance | undefined> {
  const { selector = {} } = spec;
  if (Object.keys(selector).length === 0) return undefined;
  const found: Disturbance[] = [];
  for (const { record, experiment } of experimentsOn(world, `namespace ${metadata.namespace}`)) {
    yield;
    if (!isInProgress(experiment.status)) continue;
    const hit = new Set<string>();
    for (const { pod: key } of record.spec.targets) {
      yield;
      if (key === undefined || key.namespace !== metadata.namespace) continue;
      const pod = world.client.informer('Pod').get(key);
      if (pod && matchesLabels(selector, pod.metadata.labels)) hit.add(key.uid);
    }
    const relation = `has ${countOf(hit.size, 'pod')} among the targets of`;
    if (hit.size === 0) continue;
    const disturbance = { experiment, relation, blame: blameForService(experiment, own) };
    found.push(disturbance);
    if (own.severity === 'error' || own.severity === 'critical' || !cutsOffPods(experiment))
      continue;
    const selection = { namespace: metadata.namespace, selector: { matchLabels: selector } };
    const { spared } = yield* groupPods(world, selection, {
      spared: (pod) => isPodReady(pod) && !hit.has(pod.metadata.uid ?? ''),
    });
    if (spared.count === 0) return { ...disturbance, blame: 'cause', isOutage: true };
  }
  return strongest(found);
}

/**
 * True for a NetworkChaos that drops all packets between two sets of pods. This is read from the
 * spec, because a probe from a node cannot detect it.
 */
function cutsOffPods({ kind, spec, status }: AnyExperiment): boolean {
  if (kind !== 'NetworkChaos' || status?.phase !== 'Injected') return false;
  const { action, target, loss } = spec as NetworkChaosSpec;
  return target !== undefined && (action === 'partition' || Number(loss?.loss) === 100);
}

/** The end times of the pod's containers whose last run ended with SIGKILL. */
function killTimesMs({ status }: Pod): number[] {
  const { initContainerStatuses = [], containerStatuses = [] } = status ?? {};
  return [...initContainerStatuses, ...containerStatuses].flatMap(({ state, lastState }) => {
    const end = state?.terminated ?? lastState?.terminated;
    return end?.exitCode === SIGKILL_EXIT_CODE ? Date.parse(end.finishedAt ?? '') : [];
  });
}

function isDuring(atMs: number, { spec }: ExperimentRecord): boolean {
  const { chosenAtMs = Number.NaN, endedAtMs = Number.POSITIVE_INFINITY } = spec;
  return atMs >= chosenAtMs - SLACK_MS && atMs <= endedAtMs + SLACK_MS;
}

/**
 * The experiments whose ExperimentRecord has `value` in the target index. They are not filtered by
 * the user's rights.
 */
function* experimentsOn({ client }: World, value: string): Generator<Running> {
  if (!client.definitionOutlines().get({ name: CHAOS_KINDS.ExperimentRecord })) return;
  const records = client.informer(CHAOS_KINDS.ExperimentRecord);
  records.addIndex(INDEX, targetIndex);
  for (const record of records.scanIndex(INDEX, value)) {
    const { kind, uid } = record.spec.experiment;
    const definition = CHAOS_KINDS[kind as ChaosKind];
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
