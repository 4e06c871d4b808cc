/** Watches the free space while the node keeps deleted volumes. */

import type { VolumeDriver } from '../common/managed-volumes.ts';
import {
  type CallableAgent,
  type NodeAgentContext,
  type NodeAgentDeps,
  nodeAgent,
} from '../common/node-agent.ts';
import type { KeptData } from '../common/volume-disk.ts';
import type { DeletedSpace } from './deleted-space.ts';

export type DeletedSpaceApi = {
  /** This node's copies of deleted replicated volumes. */
  kept(): Promise<readonly KeptData[]>;
  /**
   * Reports that a deleted volume, local or replicated, was purged early: in the log, and in an
   * event of the Node.
   */
  reportGivenUp(volume: KeptData): void;
};

type Deps = NodeAgentDeps & {
  readonly space: Pick<DeletedSpace, 'keepHeadroom'>;
  readonly disk: { follow(changed: () => void): () => void };
  readonly driver: Pick<VolumeDriver, 'watchDeleted'> | undefined;
};

const CHECK_MS = 2_000;

/** Creates the agent. It runs no timer while the node keeps no deleted volume. */
export function createDeletedSpaceAgent(deps: Deps): CallableAgent<DeletedSpaceApi> {
  const { space, disk, driver } = deps;
  return nodeAgent(deps, { name: 'deleted-space' }, (context) => {
    const checks = context.reconcile({
      name: 'deleted-space',
      watches: [],
      reconcile: async () =>
        (await space.keepHeadroom()) ? { kind: 'again', afterMs: CHECK_MS } : { kind: 'done' },
    });
    context.defer(disk.follow(() => checks.add('disk')));
    checks.add('disk');
    return {
      kept: driver?.watchDeleted(context) ?? (async () => []),
      reportGivenUp: (volume) => reportGivenUp(context, volume),
    };
  });
}

function reportGivenUp(
  { nodeName, events, log }: NodeAgentContext,
  { name, claim }: KeptData,
): void {
  const node = { apiVersion: 'v1', kind: 'Node', metadata: { name: nodeName, uid: nodeName } };
  const message = `Removed the data of the deleted volume ${name} early, since its space was needed`;
  events.event(node, 'Warning', 'DeletedVolumeGivenUp', message);
  log.warn({ volume: name, claim }, 'gave up a deleted volume, since its space was needed');
}
