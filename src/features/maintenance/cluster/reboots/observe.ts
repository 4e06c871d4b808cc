/** Reads the facts for reboots from the informers. */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { blockingBudgets, podsToDrain } from '../../../../../agents/cluster/common/drain.ts';
import { isNodeReady, lacksPodNetwork } from '../../../../../agents/common/host-state.ts';
import type { Node } from '../../../../../agents/common/kinds.ts';
import { isClosed } from '../../../../../agents/common/node-health.ts';
import { rebootNoteOf } from '../../../../../agents/common/node-maintenance.ts';
import { sinceMs } from '../../../../../agents/common/times.ts';
import { keyOf } from '../../../../client/keys.ts';
import type { Client } from '../../../../client/types.ts';
import type { Situation } from '../../../../extension/disruption/decide-claim.ts';
import { matchesLabelSelector } from '../../../../resources/common/labels.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { describeWindow, isWindowOpen } from '../../kinds/maintenance-window.ts';
import { REBOOT_POLICIES, type RebootPolicy } from '../../kinds/reboot-policy.ts';
import type { RebootReport } from '../../protocol/reboots.ts';
import type { NodeFacts, PolicyFacts, World } from './facts.ts';
import { rebootResultOf } from './reboot-result.ts';

type Answers = { readonly situation: Situation; reportOf(node: string): RebootReport | undefined };

/** Returns the facts about the cluster, and a map from each policy object to its facts. */
export function observe(
  { client, clock }: ControllerContext,
  { situation, reportOf }: Answers,
): { readonly world: World; readonly policies: ReadonlyMap<RebootPolicy, PolicyFacts> } {
  const nowMs = clock.nowMs();
  const all = readPolicies(client);
  const policies = new Map(all.map((policy) => [policy, policyFacts(policy, nowMs)]));
  const nodes = client.informer('Node').list().toSorted(byName);
  const factsOf = (node: Node): NodeFacts => {
    const { name } = node.metadata;
    const [policy, note, result] = [policyOf(node, all), rebootNoteOf(node), rebootResultOf(node)];
    const ageOf = (stamp: string) => Math.max(0, nowMs - sinceMs(node, stamp, nowMs));
    // A single-node cluster is not drained, because its pods have nowhere to go. The node's
    // shutdown stops them gracefully.
    const isDrained = note?.phase === 'Draining' && nodes.length > 1;
    const pods = isDrained ? podsToDrain(client, node) : [];
    return {
      name,
      policy: policy && policies.get(policy),
      isHealthy: isNodeReady(node) && !lacksPodNetwork(node) && !isClosed(node),
      isCordoned: node.spec.unschedulable === true,
      report: policy && reportOf(name),
      note: note && { ...note, ageMs: ageOf(note.since) },
      result: result && { ...result, ageMs: ageOf(result.time) },
      pods: pods.map(keyOf),
      budgets: blockingBudgets(client, pods).map(keyOf),
    };
  };
  return { world: { ...situation, nodes: nodes.map(factsOf) }, policies };
}

/** The RebootPolicies that are not being deleted, sorted by name. */
export function readPolicies(client: Client): RebootPolicy[] {
  return client
    .informer(REBOOT_POLICIES.name)
    .list()
    .filter(({ metadata }) => metadata.deletionTimestamp === undefined)
    .sort(byName);
}

/** The first of `policies` that selects the node. */
export function policyOf(node: Node, policies: readonly RebootPolicy[]): RebootPolicy | undefined {
  return policies.find(({ spec }) =>
    matchesLabelSelector({ matchLabels: spec.nodeSelector ?? {} }, node.metadata.labels),
  );
}

function policyFacts({ metadata: { name, uid }, spec }: RebootPolicy, nowMs: number): PolicyFacts {
  const { window, suspend } = spec;
  const outside =
    window && !isWindowOpen(window, nowMs)
      ? `the window (${describeWindow(window)}) is closed`
      : undefined;
  return { ...spec, name, uid, closed: suspend ? 'spec.suspend is set' : outside };
}

const byName = (a: Pick<KubeObject, 'metadata'>, b: Pick<KubeObject, 'metadata'>): number =>
  a.metadata.name < b.metadata.name ? -1 : 1;
