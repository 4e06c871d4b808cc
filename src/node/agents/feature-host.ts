/** Builds the host object through which features use a node, for both replicas and workers. */

import type { NodeAgents } from '../../../agents/node/index.ts';
import { OrderReceiver } from '../../actors/orders/receiver.ts';
import type { ActorSystem } from '../../actors/types.ts';
import type { NodeExtension } from '../../extension/feature.ts';
import type { NodeBasics, NodeHost } from '../../extension/host.ts';
import { readMembers } from '../../membership/members.ts';
import { runtimeOf } from '../../settings/runtime-settings.ts';
import { readBarrierUnless } from './pod-ports.ts';

type Sources = Pick<NodeHost, 'agentDeps' | 'images' | 'health'> & {
  readonly actors: ActorSystem;
  readonly created: NodeAgents;
  /**
   * Returns why this replica is cut off from the other machine of its site, if it is. Absent on a
   * worker.
   */
  readonly cutOff?: () => string | undefined;
};

/** Returns the host, and starts accepting the leader's orders. */
export function nodeHost<Context extends NodeBasics>(
  context: Context,
  { actors, created, cutOff, ...parts }: Sources,
): Context & NodeHost {
  const { mesh, inbox, store } = context.core;
  const isReplica = (from: string) => readMembers(store).some(({ peer }) => peer === from);
  const readBarrier = readBarrierUnless(cutOff, store);
  const { pods, runningPods: running, spareBytes } = created;
  const { streams, logs, holdDown } = pods;
  const runtime = runtimeOf(context.config);
  return {
    ...context,
    ...parts,
    client: parts.agentDeps.client,
    orders: new OrderReceiver({ mesh, inbox, actors, isReplica }, 'node'),
    pods: { streams, logs, runtime, holdDown, readBarrier, running, spareBytes },
  };
}

/** The `volumeDriver` for `createNodeAgents`. */
export function volumeDriverOf(
  extensions: readonly Pick<NodeExtension<never, unknown>, 'volumeDriver'>[],
  node: NodeBasics,
) {
  const create = extensions.find(({ volumeDriver }) => volumeDriver)?.volumeDriver;
  return create && ((deps: Parameters<typeof create>[0]) => create(deps, node));
}
