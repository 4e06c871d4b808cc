/**
 * Resource usage of the whole cluster: every node measures itself, and the node that serves a
 * request asks all of them.
 */

import * as v from 'valibot';
import type { ContainerRuntime } from '../../../agents/node/pods/ports.ts';
import { UsageCollector } from '../../../agents/node/pods/usage/collector.ts';
import { anyRecord, askPeer, declareMessage, NO_BODY } from '../../actors/messages/message.ts';
import type { ClusterUsage, NodeUsage } from '../../contracts/usage.ts';
import type { MemberRecord } from '../../data-directory/data-dir.ts';
import type { Clock } from '../../lib/clock.ts';
import { amount, expectValid } from '../../lib/schema.ts';
import { readAllNodes } from '../../membership/members.ts';
import { workerOfNode } from '../../membership/worker-records.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import { objectKey } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';
import type { CommonCore } from '../context.ts';

export type ClusterUsageComponents = Pick<CommonCore, 'mesh' | 'inbox' | 'store'> & {
  readonly clock: Clock;
  readonly runtime: ContainerRuntime;
};

/** Returns the usage of a node and its pods. That of an untrusted worker must fit NODE_USAGE. */
export const OWN_USAGE = declareMessage({
  method: 'node.usage',
  senders: ['replica'],
  body: NO_BODY,
  answer: anyRecord<NodeUsage>(),
  // A node's first measurement takes a second.
  deadlineMs: 3000,
});

const below = (limit: number) => v.pipe(amount, v.ltValue(limit));
/** Larger figures would be written with an exponent, which is no valid quantity or duration. */
const FIGURE = below(2 ** 63);
const USAGE = { cpuNanocores: FIGURE, cpuTotalNanoseconds: FIGURE, memoryBytes: FIGURE };
const CONTAINERS = v.array(v.object({ ...USAGE, name: v.string() }));
const NODE_USAGE = v.object({
  ...USAGE,
  // A later time would not have four digits for its year.
  atMs: below(Date.UTC(10_000, 0)),
  windowMs: below(2 ** 32),
  pods: v.array(v.object({ namespace: v.string(), pod: v.string(), containers: CONTAINERS })),
});

/** Starts serving other nodes, and returns the client for their usage. */
export function serveUsage(
  { mesh, inbox, store, clock, runtime }: ClusterUsageComponents,
  { nodeName }: Pick<NodeConfig, 'nodeName'>,
): ClusterUsage {
  const collector = new UsageCollector({ runtime, clock }, nodeName);
  inbox.serve(OWN_USAGE, () => collector.usage());
  const ask = async ({ peer, node }: MemberRecord): Promise<NodeUsage> => {
    if (peer === mesh.self) return collector.usage();
    const usage = await askPeer(mesh, OWN_USAGE, { peer });
    return workerOfNode(store, node)?.trusted === false ? confined(store, node, usage) : usage;
  };
  return async (node) => {
    const asked = readAllNodes(store).filter(
      (member) => node === undefined || member.node === node,
    );
    const answers = await Promise.allSettled(asked.map(ask));
    return answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  };
}

/**
 * Validates an untrusted worker's usage, and keeps only the pods bound to that worker, so that it
 * cannot steer the autoscaling of other nodes' pods. Throws if the usage is malformed.
 */
function confined(store: StoreReader, node: string, usage: NodeUsage): NodeUsage {
  expectValid(NODE_USAGE, usage, `the usage of ${node}`);
  const pods = usage.pods.filter(({ namespace, pod: name }) => {
    const pod = store.get(objectKey({ group: '', plural: 'pods', namespace, name }))?.object;
    return (pod as Pod | undefined)?.spec.nodeName === node;
  });
  return { ...usage, node, pods };
}
