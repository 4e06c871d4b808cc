/** Chooses the pods of one selector, and says why there are fewer than it asks for. Pure. */

import { candidatePods } from '../../../../../agents/cluster/common/pod-index.ts';
import { isPodActive, isPodReady } from '../../../../../agents/cluster/common/pods.ts';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { originalNameOf } from '../../../../../agents/common/stand-ins.ts';
import { keyOf, parseKey } from '../../../../client/keys.ts';
import type { Informer } from '../../../../client/types.ts';
import { collect, type Steps } from '../../../../lib/event-loop/time-budget.ts';
import { isConditionTrue } from '../../../../resources/common/conditions.ts';
import type { Obstacle } from '../../kinds/experiment-record.ts';
import type { Target } from '../../kinds/injection.ts';
import { INJECT_ANNOTATION } from '../../kinds/kinds.ts';
import type { PodSelector } from '../../kinds/schemas/pod-faults.ts';
import { namespacesOf, type PodSelectorSpec } from '../../kinds/selector.ts';
import type { BudgetGuard } from './budget-guard.ts';
import { matchesMetadata, matchesState, type NodeLookup, namesPods } from './match-pods.ts';
import { type Candidate, countWanted, rankCandidates, TARGETS_MAX } from './rank-pods.ts';

export type PodWorld = {
  readonly pods: Informer<Pod>;
  readonly nodeOf: NodeLookup;
  readonly hasOptedIn: (namespace: string) => boolean;
};

export type PodRequest = {
  readonly selection: PodSelector;
  /** The selector's path, for messages. */
  readonly field: string;
  readonly seed: string;
  /** By uid, the pods that were chosen before. They stay, whether or not they still match. */
  readonly kept: ReadonlyMap<string, NonNullable<Target['pod']>>;
  /** How many more pods may be chosen. If undefined, as many as the mode asks for now. */
  readonly vacancies: number | undefined;
  /** Why the fault cannot hit a pod, if it cannot. */
  readonly refusal: (pod: Pod) => string | undefined;
  /** Absent if PodDisruptionBudgets are ignored. */
  readonly guard: BudgetGuard | undefined;
};

export type PodChoice = {
  readonly pods: readonly Pod[];
  readonly blocked: Obstacle | undefined;
  /**
   * How many more pods may be chosen later. Undefined for the mode `all`, and until a pod is
   * chosen.
   */
  readonly vacancies: number | undefined;
};

/** The candidates of a selector, and the first reason of each sort why a pod is excluded. */
type Search = {
  readonly candidates: Candidate[];
  /** A namespace that has not opted in. */
  closed?: string;
  refused?: string;
  /**
   * Why a pod without a node was excluded. That briefly applies to every new pod, so it is reported
   * only if there is no other reason.
   */
  pending?: string;
};

/**
 * The order of preference: pods that were chosen before, then running pods on ready nodes, which a
 * fault can reach, then the rest.
 */
const TIERS = { kept: 0, running: 1, other: 2 } as const;

/** The chosen pods, sorted by namespace and name. */
export function* choosePods(world: PodWorld, request: PodRequest): Steps<PodChoice> {
  const { selection, field, seed, guard } = request;
  const search = yield* findCandidates(world, request);
  const wanted = countWanted(selection, search.candidates.length, seed);
  const ranked = yield* rankCandidates(search.candidates, seed);
  const kept = ranked.filter(({ tier }) => tier === TIERS.kept).length;
  const missing = Math.max(0, Math.min(wanted - kept, request.vacancies ?? Infinity));
  const isTooMany = kept + missing > TARGETS_MAX;
  const pods: Pod[] = [];
  let added = 0;
  let spared: Obstacle | undefined;
  for (const { key, tier } of ranked) {
    const isNew = tier !== TIERS.kept;
    if (isNew && (isTooMany || added === missing)) break;
    const pod = world.pods.get(parseKey(key));
    yield;
    // Since the search, the pod may have been deleted, or replaced by one with the same name.
    if (pod === undefined || !(isNew || isKept(request, pod))) continue;
    const obstacle = guard && (yield* guard.take(pod));
    spared ??= obstacle;
    if (obstacle !== undefined) continue;
    pods.push(pod);
    if (isNew) added++;
  }
  pods.sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
  const choice = { pods, vacancies: vacanciesAfter(request, { wanted, added }) };
  const { closed, refused, pending } = search;
  if (isTooMany) {
    const message = `${field} asks for ${wanted} pods, and the limit is ${TARGETS_MAX}: narrow it, or use the mode fixed.`;
    return { ...choice, blocked: { reason: 'TooManyTargets', message } };
  }
  if (closed !== undefined) {
    const message = `The namespace ${closed} has not opted in: kubectl annotate namespace ${closed} ${INJECT_ANNOTATION}=enabled.`;
    return { ...choice, blocked: { reason: 'NamespaceNotEnabled', message } };
  }
  if (spared && pods.length < kept + missing) return { ...choice, blocked: spared };
  const isServed = request.vacancies === 0 || (pods.length > 0 && selection.mode !== 'all');
  if (isServed) return { ...choice, blocked: undefined };
  if (refused !== undefined)
    return { ...choice, blocked: { reason: 'Unsuitable', message: refused } };
  const none = { reason: 'NoTargets', message: pending ?? `No pod matches ${field}.` };
  return { ...choice, blocked: pods.length === 0 ? none : undefined };
}

/**
 * Returns how many more pods may be chosen later. A percentage is turned into a number at the first
 * choice, so that a later surge of pods does not raise it.
 */
function vacanciesAfter(
  { selection: { mode, value }, kept, vacancies }: PodRequest,
  { wanted, added }: { readonly wanted: number; readonly added: number },
): number | undefined {
  if (vacancies !== undefined) return vacancies - added;
  if (mode === 'all' || kept.size + added === 0) return undefined;
  return Math.max(0, (mode === 'fixed' ? Number(value) : wanted) - kept.size - added);
}

const isKept = ({ kept }: PodRequest, { metadata }: Pod): boolean => kept.has(metadata.uid ?? '');

function* findCandidates(world: PodWorld, request: PodRequest): Steps<Search> {
  const { selector } = request.selection;
  const search: Search = { candidates: [] };
  /** The keys of the originals that do not serve, and whose stand-ins are selected too. */
  const replaced = new Set<string>();
  const consider = (pod: Pod, tier: number) => {
    if (!isPodActive(pod)) return;
    const original = idleOriginalOf(world, pod);
    if (original) replaced.add(keyOf(original));
    const { nodeName = '' } = pod.spec;
    const reason = request.refusal(pod);
    if (reason === undefined) search.candidates.push({ key: keyOf(pod), nodeName, tier });
    else
      search[nodeName ? 'refused' : 'pending'] ??= `The pod ${keyOf(pod)} is left out: ${reason}.`;
  };
  // Chosen pods are not matched against the selector again, because the fault itself may change a
  // pod's phase, or its labels through a failover.
  for (const [uid, key] of request.kept) {
    const pod = world.pods.get(key);
    if (pod?.metadata.uid === uid && world.hasOptedIn(key.namespace)) consider(pod, TIERS.kept);
    yield;
  }
  for (const namespace of new Set(namespacesOf(selector))) {
    if (!world.hasOptedIn(namespace)) {
      search.closed ??= namespace;
      continue;
    }
    for (const pod of podsIn(world.pods, namespace, selector)) {
      yield;
      if (pod === undefined || isKept(request, pod) || !matchesMetadata(selector, pod)) continue;
      if (!matchesState(selector, pod, world.nodeOf)) continue;
      consider(pod, isRunning(world, pod) ? TIERS.running : TIERS.other);
    }
  }
  const stays = ({ key, tier }: Candidate) => tier === TIERS.kept || !replaced.has(key);
  return { ...search, candidates: yield* collect(search.candidates, stays) };
}

/** The pod for which `pod` stands in, unless that pod serves. */
function idleOriginalOf(world: PodWorld, pod: Pod): Pod | undefined {
  const name = originalNameOf(pod);
  const original = name ? world.pods.get({ namespace: pod.metadata.namespace, name }) : undefined;
  return original && !(isRunning(world, original) && isPodReady(original)) ? original : undefined;
}

function podsIn(
  pods: Informer<Pod>,
  namespace: string,
  selector: PodSelectorSpec,
): Iterable<Pod | undefined> {
  if (!namesPods(selector)) return candidatePods(pods, namespace, selector.labelSelectors);
  return new Set(selector.pods?.[namespace]).values().map((name) => pods.get({ namespace, name }));
}

function isRunning({ nodeOf }: PodWorld, { spec, status }: Pod): boolean {
  return status?.phase === 'Running' && isConditionTrue(nodeOf(spec.nodeName ?? '') ?? {}, 'Ready');
}
