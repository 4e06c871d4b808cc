/**
 * Required pod affinity and anti-affinity. Three rules: the pod's affinity terms must match a pod
 * in the node's topology domain, its anti-affinity terms must not, and no existing pod's
 * anti-affinity may match the new pod.
 */

import { matchesLabelSelector } from '../../../../src/resources/common/labels.ts';
import type { Pod, PodAffinityTerm } from '../../../common/kinds.ts';
import { selectorOf } from '../label-keys.ts';
import type { NodeInfo, PodTest } from '../node-info.ts';
import type { ScorePlugin } from '../plugin.ts';
import {
  type ClusterView,
  type FilterPlugin,
  ON_NODE_LABELS,
  onEvent,
  PASSES,
  refuse,
  refuseForNow,
} from '../plugin.ts';
import type { PlacedInfo, PodInfo } from '../requests.ts';

type Labels = Readonly<Record<string, string>>;
/** The fields that are kept of a scheduled pod. A complete Pod also satisfies this type. */
type Placed = PlacedInfo['pod'];
type Namespaces = Pick<ClusterView, 'namespaceLabels'>;
type Term = PodTest & { readonly topologyKey: string };

export const interPodAffinity: FilterPlugin = {
  name: 'InterPodAffinity',
  requeueOn: [
    ON_NODE_LABELS,
    onEvent('pod-left'),
    onEvent('pod-placed', hasPodAffinity),
    onEvent('namespace-changed', hasPodAffinity),
  ],
  begin(info, cluster) {
    const affinity = compile(info.pod, affinityTerms(info.pod), cluster);
    const antiAffinity = compile(info.pod, antiAffinityTerms(info.pod), cluster);
    const excluded = excludedPairs(info, cluster);
    if (affinity.length + antiAffinity.length + excluded.size === 0) return undefined;
    const affinityPairs = matchingPairs(affinity, cluster);
    const antiAffinityPairs = countEach(antiAffinity, cluster);
    const excludingKeys = [
      ...new Set([...excluded].map((pair) => pair.slice(0, pair.indexOf('=')))),
    ];
    const firstOfGroup = affinityPairs.size === 0 && affinity.every((term) => term.holds(info));
    return (node) => {
      if (!satisfiesAffinity(node, affinity, affinityPairs, firstOfGroup)) {
        return refuse("node(s) didn't match pod affinity rules");
      }
      if (antiAffinity.some((term) => hasPair(antiAffinityPairs, term.topologyKey, node.labels))) {
        return refuseForNow("node(s) didn't match pod anti-affinity rules");
      }
      if (excludingKeys.some((key) => hasPair(excluded, key, node.labels))) {
        return refuseForNow("node(s) didn't satisfy existing pods anti-affinity rules");
      }
      return PASSES;
    };
  },
};

/**
 * Each matching pod in the node's domain adds the weight of preferred affinity, and subtracts that
 * of preferred anti-affinity. Raw scores may be negative, so they are shifted to start at zero
 * before they are normalized.
 */
export const interPodAffinityScore: ScorePlugin = {
  name: 'InterPodAffinity',
  weight: 2,
  scale: 'highest',
  begin(info, cluster, candidates) {
    const { podAffinity, podAntiAffinity } = info.pod.spec.affinity ?? {};
    const wanted = podAffinity?.preferredDuringSchedulingIgnoredDuringExecution ?? [];
    const avoided = podAntiAffinity?.preferredDuringSchedulingIgnoredDuringExecution ?? [];
    if (wanted.length + avoided.length === 0) return undefined;
    const weighted = [
      ...wanted.map(({ weight, podAffinityTerm }) => ({ weight, term: podAffinityTerm })),
      ...avoided.map(({ weight, podAffinityTerm }) => ({ weight: -weight, term: podAffinityTerm })),
    ].flatMap(({ weight, term }) =>
      compile(info.pod, [term], cluster).map((compiled) => ({ weight, term: compiled })),
    );
    const byPair = new Map<string, number>();
    for (const node of cluster.nodes()) {
      for (const { weight, term } of weighted) {
        const value = node.labels[term.topologyKey];
        const count = value === undefined ? 0 : node.count(term);
        if (count === 0) continue;
        const pair = `${term.topologyKey}=${value}`;
        byPair.set(pair, (byPair.get(pair) ?? 0) + count * weight);
      }
    }
    const keys = [...new Set(weighted.map(({ term }) => term.topologyKey))];
    const raw = (node: NodeInfo) =>
      keys.reduce((sum, key) => sum + (byPair.get(`${key}=${node.labels[key]}`) ?? 0), 0);
    const lowest = Math.min(...candidates.map(raw));
    return (node) => raw(node) - lowest;
  },
};

function hasPodAffinity({ pod }: PodInfo): boolean {
  const { podAffinity, podAntiAffinity } = pod.spec.affinity ?? {};
  return podAffinity !== undefined || podAntiAffinity !== undefined;
}

/** The required anti-affinity terms of a pod. */
function antiAffinityTerms(pod: Placed): readonly PodAffinityTerm[] {
  return pod.spec.affinity?.podAntiAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
}

function affinityTerms(pod: Pod): readonly PodAffinityTerm[] {
  return pod.spec.affinity?.podAffinity?.requiredDuringSchedulingIgnoredDuringExecution ?? [];
}

function compile(owner: Placed, terms: readonly PodAffinityTerm[], cluster: ClusterView): Term[] {
  return terms.map((term) => termOf(owner, term, term.namespaceSelector && cluster));
}

/**
 * Compiles an affinity term into a PodTest. With `namespaces` the test gets no key and so is not
 * cached, because namespace labels can change without any change of the pods.
 */
function termOf(owner: Placed, term: PodAffinityTerm, namespaces: Namespaces | undefined): Term {
  const { namespace } = owner.metadata;
  return {
    topologyKey: term.topologyKey,
    key: namespaces ? undefined : JSON.stringify([namespace, term, selectorOf(term, owner)]),
    holds: ({ pod }) => matches(term, { owner, pod }, namespaces),
  };
}

function matches(
  term: PodAffinityTerm,
  { owner, pod }: { readonly owner: Placed; readonly pod: Placed },
  namespaces: Namespaces | undefined,
): boolean {
  return (
    inNamespaces(term, owner, pod, namespaces) &&
    matchesLabelSelector(selectorOf(term, owner), pod.metadata.labels ?? {})
  );
}

/** Without namespaces and namespaceSelector, a term applies to the pod's own namespace. */
function inNamespaces(
  term: PodAffinityTerm,
  owner: Placed,
  pod: Placed,
  namespaces: Namespaces | undefined,
): boolean {
  const namespace = pod.metadata.namespace ?? '';
  const listed = term.namespaces ?? [];
  if (listed.length === 0 && !term.namespaceSelector) {
    return namespace === (owner.metadata.namespace ?? '');
  }
  if (listed.includes(namespace)) return true;
  if (!term.namespaceSelector) return false;
  return matchesLabelSelector(term.namespaceSelector, namespaces?.namespaceLabels(namespace));
}

/** Topology pairs (`key=value`) with a pod that matches every affinity term. */
function matchingPairs(terms: readonly Term[], cluster: ClusterView): Set<string> {
  const pairs = new Set<string>();
  if (terms.length === 0) return pairs;
  const keys = terms.map(({ key }) => key);
  const matchesAll: PodTest = {
    key: keys.includes(undefined) ? undefined : keys.join(),
    holds: (info) => terms.every((term) => term.holds(info)),
  };
  for (const node of cluster.nodes()) {
    if (node.count(matchesAll) === 0) continue;
    for (const term of terms) addPair(pairs, term.topologyKey, node.labels);
  }
  return pairs;
}

function countEach(terms: readonly Term[], cluster: ClusterView): Set<string> {
  const pairs = new Set<string>();
  for (const term of terms) {
    for (const node of cluster.nodes()) {
      if (node.count(term) > 0) addPair(pairs, term.topologyKey, node.labels);
    }
  }
  return pairs;
}

/** Topology pairs in which an existing pod's anti-affinity excludes the new one. */
function excludedPairs({ pod }: PodInfo, cluster: ClusterView): Set<string> {
  const pairs = new Set<string>();
  for (const node of cluster.hasAntiAffinity === false ? [] : cluster.nodes()) {
    if (node.podsWithRequiredAntiAffinity.size === 0) continue;
    for (const { pod: owner } of node.podsWithRequiredAntiAffinity.values()) {
      for (const term of antiAffinityTerms(owner)) {
        if (matches(term, { owner, pod }, cluster)) addPair(pairs, term.topologyKey, node.labels);
      }
    }
  }
  return pairs;
}

function satisfiesAffinity(
  node: NodeInfo,
  terms: readonly Term[],
  affinityPairs: ReadonlySet<string>,
  firstOfGroup: boolean,
): boolean {
  if (terms.some((term) => node.labels[term.topologyKey] === undefined)) return false;
  // The first pod of a group with affinity to itself may be scheduled anywhere, or none ever could.
  if (firstOfGroup) return true;
  return terms.every((term) => hasPair(affinityPairs, term.topologyKey, node.labels));
}

function addPair(pairs: Set<string>, key: string, labels: Labels): void {
  const value = labels[key];
  if (value !== undefined) pairs.add(`${key}=${value}`);
}

function hasPair(pairs: ReadonlySet<string>, key: string, labels: Labels): boolean {
  const value = labels[key];
  return value !== undefined && pairs.has(`${key}=${value}`);
}
