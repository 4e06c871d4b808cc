/**
 * Resource usage of the whole cluster: every node measures itself, and the node that serves a
 * request asks all of them.
 */

import { createDockerRuntime } from '../../../agents/node/pods/runtime/docker-runtime.ts';
import { UsageCollector } from '../../../agents/node/pods/usage/collector.ts';
import type { ClusterUsage, NodeUsage } from '../../contracts/usage.ts';
import type { Clock } from '../../lib/clock.ts';
import type { Random } from '../../lib/random.ts';
import { readMembers } from '../../membership/members.ts';
import type { NodeConfig } from '../../settings/settings.ts';
import type { ClusterCore } from '../cluster-core.ts';

export type ClusterUsageComponents = Pick<ClusterCore, 'mesh' | 'store'> & {
  readonly clock: Clock;
  readonly random: Random;
};

const USAGE_METHOD = 'node.usage';
/** A node's first measurement takes a second. */
const ASK_DEADLINE_MS = 3000;

/** Starts serving other nodes, and returns the client for their usage. */
export function serveUsage(
  { mesh, store, clock, random }: ClusterUsageComponents,
  { nodeName, dockerSocket }: Pick<NodeConfig, 'nodeName' | 'dockerSocket'>,
): ClusterUsage {
  const runtime = createDockerRuntime({ socketPath: dockerSocket, clock, random });
  const collector = new UsageCollector({ runtime, clock }, nodeName);
  mesh.serve(USAGE_METHOD, () => collector.usage());
  const ask = async (peer: string): Promise<NodeUsage> => {
    if (peer === mesh.self) return collector.usage();
    const options = { deadlineMs: ASK_DEADLINE_MS };
    return (await mesh.request(peer, USAGE_METHOD, {}, options)) as NodeUsage;
  };
  return async (node) => {
    const asked = readMembers(store).filter((member) => node === undefined || member.node === node);
    const answers = await Promise.allSettled(asked.map(({ peer }) => ask(peer)));
    return answers.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : []));
  };
}
