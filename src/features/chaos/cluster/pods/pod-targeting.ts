/** The targets of the kinds of experiment that select pods. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { addLabelIndex } from '../../../../../agents/cluster/common/pod-index.ts';
import { addSelectorIndex } from '../../../../../agents/cluster/common/selector-index.ts';
import type { Node, Pod } from '../../../../../agents/common/kinds.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { Client, InformerEvent } from '../../../../client/types.ts';
import type { Timer } from '../../../../lib/clock.ts';
import { runInSharedBudget, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import { chaosDurationMs } from '../../kinds/duration.ts';
import type { ChosenTarget } from '../../kinds/experiment-record.ts';
import {
  CHAOS_KINDS,
  hasOptedIn,
  IGNORE_BUDGETS_ANNOTATION,
  type PodFaultKind,
  REPLACE_ANNOTATION,
} from '../../kinds/kinds.ts';
import type { PodChaosSpec, PodSelector } from '../../kinds/schemas/pod-faults.ts';
import { hostRefusal, namespacesOf } from '../../kinds/selector.ts';
import { recordsOf } from '../common/injections.ts';
import type { Choice, ChoiceRequest, Targeting, Wake } from '../common/targeting.ts';
import { choosePods, type PodWorld } from './choose-pods.ts';
import { matchesMetadata } from './match-pods.ts';
import { guardOf, KILL_SHOWS_MS, killPods } from './pod-chaos.ts';

/** The fields of all these kinds that matter for a choice. */
type Spec = Pick<PodChaosSpec, keyof PodSelector | 'containerNames'> & {
  readonly action?: string;
  readonly duration?: string;
  /** A pod selector in a NetworkChaos, but the string Request or Response in an HTTPChaos. */
  readonly target?: unknown;
};

type Side = {
  readonly selectorKey: string;
  readonly field: string;
  readonly selection: PodSelector;
};

const CONTAINER_KINDS: readonly PodFaultKind[] = [
  'StressChaos',
  'DNSChaos',
  'IOChaos',
  'TimeChaos',
];
/**
 * The limit on the targets as JSON. It keeps the ExperimentRecord below the size limit of an
 * object.
 */
const TARGETS_LENGTH_MAX = 600_000;

export function podTargeting(kind: PodFaultKind): Targeting<Spec> {
  return {
    kind,
    isExclusive: kind === 'PodChaos',
    targetsMayBeDown: false,
    plan: ({ spec: { action, duration } }) => ({
      course: action === 'pod-kill' || action === 'container-kill' ? 'instant' : 'lasting',
      durationMs: duration ? chaosDurationMs(duration) : undefined,
    }),
    async choose(context, request) {
      for (const read of ['Pod', 'Node', 'Namespace', 'PodDisruptionBudget'] as const) {
        await context.client.informer(read).whenIndexed(context.signal);
      }
      return runInSharedBudget(context, choose(context, kind, request));
    },
    watch: (context, wake) => watch(context, kind, wake),
    carryOut: (context, { spec }, targets) => killPods(context, spec as PodChaosSpec, targets),
  };
}

function sidesOf(kind: PodFaultKind, spec: Spec): Side[] {
  const own = { selectorKey: '.', field: 'spec.selector', selection: spec };
  if (kind !== 'NetworkChaos' || !spec.target) return [own];
  const selection = spec.target as PodSelector;
  return [own, { selectorKey: '.Target', field: 'spec.target.selector', selection }];
}

function* choose(
  context: ControllerContext,
  kind: PodFaultKind,
  { experiment: { metadata, spec }, seed, chosen }: ChoiceRequest<Spec>,
): Steps<Choice> {
  const isGuarded =
    kind === 'PodChaos' && metadata.annotations?.[IGNORE_BUDGETS_ANNOTATION] !== 'true';
  const guard = isGuarded ? yield* guardOf(context, metadata.uid ?? '') : undefined;
  const replaces = metadata.annotations?.[REPLACE_ANNOTATION] === 'true';
  const earlier = replaces ? chosen.targets : [...chosen.targets, ...(chosen.former ?? [])];
  const vacancies = { ...chosen.vacancies };
  const targets: ChosenTarget[] = [];
  const addresses: Record<string, string[]> = {};
  let blocked: Choice['blocked'];
  for (const { selectorKey, field, selection } of sidesOf(kind, spec)) {
    const kept = earlier.filter((target) => target.selectorKey === selectorKey);
    const choice = yield* choosePods(worldOf(context.client), {
      selection,
      field,
      seed: `${seed} ${selectorKey}`,
      kept: new Map(kept.flatMap(({ pod }) => (pod ? [[pod.uid, pod]] : []))),
      vacancies: replaces ? undefined : vacancies[selectorKey],
      refusal: (pod) => refusalOf(kind, spec, pod),
      guard,
    });
    targets.push(...choice.pods.flatMap((pod) => targetsIn(pod, selectorKey, { kind, spec })));
    addresses[selectorKey] = choice.pods.flatMap(addressesOf);
    blocked ??= choice.blocked;
    if (choice.vacancies !== undefined) {
      vacancies[selectorKey] = Math.min(choice.vacancies, vacancies[selectorKey] ?? Infinity);
    }
  }
  if (JSON.stringify(targets).length > TARGETS_LENGTH_MAX) {
    const message = `The names of ${targets.length} targets are too long to record: select fewer.`;
    return { targets: [], blocked: { reason: 'TooManyTargets', message } };
  }
  return {
    targets,
    vacancies,
    ...(kind === 'NetworkChaos' && { addresses }),
    ...(blocked && { blocked }),
  };
}

function worldOf(client: Client): PodWorld {
  return {
    pods: client.informer('Pod'),
    nodeOf: (name) => client.informer('Node').get({ name }),
    hasOptedIn: (name) => hasOptedIn(client.informer('Namespace').get({ name })),
  };
}

function refusalOf(kind: PodFaultKind, spec: Spec, pod: Pod): string | undefined {
  if (spec.action === 'pod-kill') return undefined;
  if (!pod.spec.nodeName) return 'it has no node yet';
  if (spec.action === 'container-kill' && pod.status?.phase !== 'Running') {
    return 'it does not run yet';
  }
  if (containersOf(kind, spec, pod)?.length === 0) {
    return 'it has none of the containers in spec.containerNames';
  }
  return hostRefusal(kind, pod);
}

/**
 * The names of the containers to hit, by default the pod's first. Undefined for a fault that hits
 * the whole pod.
 */
function containersOf(kind: PodFaultKind, spec: Spec, pod: Pod): readonly string[] | undefined {
  if (!CONTAINER_KINDS.includes(kind) && spec.action !== 'container-kill') return undefined;
  const { containerNames = [] } = spec;
  const sidecars = pod.spec.initContainers?.filter((one) => one.restartPolicy === 'Always') ?? [];
  const names = [...pod.spec.containers, ...sidecars].map(({ name }) => name);
  return containerNames.length === 0
    ? names.slice(0, 1)
    : names.filter((name) => containerNames.includes(name));
}

function targetsIn(
  pod: Pod,
  selectorKey: string,
  { kind, spec }: { readonly kind: PodFaultKind; readonly spec: Spec },
): ChosenTarget[] {
  const { namespace = '', name, uid = '' } = pod.metadata;
  const target = {
    id: keyOf(pod),
    selectorKey,
    pod: { namespace, name, uid },
    ...(spec.action !== 'pod-kill' && { nodeName: pod.spec.nodeName ?? '' }),
  };
  const inContainer = (container: string) => ({
    ...target,
    id: `${target.id}/${container}`,
    container,
  });
  return containersOf(kind, spec, pod)?.map(inContainer) ?? [target];
}

const addressesOf = ({ status }: Pod): string[] => status?.podIPs?.map(({ ip }) => ip) ?? [];

function watch(
  { client, clock }: ControllerContext,
  kind: PodFaultKind,
  wake: Wake<Spec>,
): () => void {
  const budgets = client.informer('PodDisruptionBudget');
  addLabelIndex(client.informer('Pod'));
  addSelectorIndex(budgets);
  const sidesIn = (spec: Spec, namespace = '') =>
    sidesOf(kind, spec).filter((side) => namespacesOf(side.selection.selector).includes(namespace));
  const wakeIn = (namespace?: string) => wake(({ spec }) => sidesIn(spec, namespace).length > 0);
  const isTarget = (experimentKey: string, { metadata: { uid } }: Pod) =>
    recordsOf(client, kind, experimentKey).some(({ spec }) =>
      spec.targets.some(({ pod }) => pod?.uid === uid),
    );
  const onPod = (event: InformerEvent<Pod>) =>
    wake((experiment) =>
      sidesIn(experiment.spec, event.key.namespace).some(({ selection: { selector } }) =>
        versionsOf(event).some(
          (pod) => matchesMetadata(selector, pod) || isTarget(keyOf(experiment), pod),
        ),
      ),
    );
  const changes = [undefined, { changesOnly: true }] as const;
  const ends = [
    client.informer('Pod').subscribe(onPod, ...changes),
    client.informer('Namespace').subscribe(({ key }) => wakeIn(key.name), ...changes),
    client.informer('Node').subscribe((event) => wake(() => altersNode(event)), ...changes),
  ];
  if (kind === 'PodChaos') {
    ends.push(budgets.subscribe(({ key }) => wakeIn(key.namespace), ...changes));
    // When another PodChaos ends, a budget may have room again although no pod has changed. So
    // choose again after an Injection is deleted.
    let timer: Timer | undefined;
    const onInjection = (event: InformerEvent<unknown>) => {
      if (event.type !== 'deleted') return;
      timer?.cancel();
      timer = clock.after(KILL_SHOWS_MS, () => wake(() => true));
    };
    const injections = client.informer(CHAOS_KINDS.Injection);
    ends.push(injections.subscribe(onInjection, ...changes), () => timer?.cancel());
  }
  return () => {
    for (const end of ends) end();
  };
}

function versionsOf<T>(event: InformerEvent<T>): readonly T[] {
  return event.type === 'modified' ? [event.object, event.previous] : [event.object];
}

function altersNode(event: InformerEvent<Node>): boolean {
  if (event.type !== 'modified') return true;
  const traits = (node: Node) => [node.metadata.labels, findCondition(node, 'Ready')?.status];
  return !sameJson(traits(event.object), traits(event.previous));
}
