/** The node agent of replicated volumes. Until the node has a copy, it only watches the volumes. */

import { readdir } from 'node:fs/promises';
import type {
  ManagedMount,
  ReplicatedMounts,
  VolumeDriver,
} from '../../../../agents/node/common/managed-volumes.ts';
import { type NodeAgentDeps, nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { RUN_DIRECTORY } from '../../../../agents/node/common/replicated-prerequisites.ts';
import { ifMissing } from '../../../lib/missing-files.ts';
import {
  copyOn,
  REPLICATED_VOLUMES,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import { watchDeletedCopies } from './deleted-copies.ts';
import type { KeepersOptions, runKeepers } from './keepers.ts';
import { reportOrphans } from './orphans.ts';
import { VOLUME_NAME } from './run-files.ts';

/** `runDirectory` defaults to RUN_DIRECTORY. */
export type ReplicatedOptions = Pick<
  KeepersOptions,
  'clusterId' | 'root' | 'daemons' | 'disk' | 'flushMsMax'
> & {
  readonly runDirectory?: string;
};

const NO_COPY: ManagedMount = { kind: 'waiting', why: 'this node has no copy of it yet' };

/** Creates the agent, and the VolumeDriver through which the core's agents use it. */
export function createReplicatedAgent(
  deps: NodeAgentDeps,
  options: ReplicatedOptions,
): VolumeDriver {
  const { root, runDirectory = RUN_DIRECTORY } = options;
  const followers = new Set<KeepersOptions['notify']>();
  const notify: KeepersOptions['notify'] = (name, event) => {
    for (const changed of followers) changed(name, event);
  };
  const agent = nodeAgent(deps, { name: 'replicated-volumes' }, async (context) => {
    const present = [...(await namesIn(runDirectory)), ...(await namesIn(root))];
    const noteOrphan = reportOrphans(context, root, present);
    let keepers: ReturnType<typeof runKeepers> | undefined;
    const load = (): void => {
      const all = { ...options, runDirectory, present, notify, noteOrphan };
      keepers = import('./keepers.ts').then((module) => module.runKeepers(context, all));
      context.background(keepers);
    };
    if (present.length > 0) load();
    const unsubscribe = context.client.informer(REPLICATED_VOLUMES).subscribe(
      (event) => {
        if (!keepers && copyOn(event.object.status, deps.nodeName)) load();
      },
      [deps.nodeName],
    );
    context.defer(unsubscribe);
    return async (name: string) => (await keepers)?.get(name)?.mount() ?? NO_COPY;
  });
  const mounts: ReplicatedMounts = {
    mountOf: (name, signal) => agent.ask((mountOf) => mountOf(name), signal),
    follow(changed) {
      followers.add(changed);
      return () => followers.delete(changed);
    },
  };
  return { agent, mounts, watchDeleted: (context) => watchDeletedCopies(context, options) };
}

async function namesIn(directory: string): Promise<readonly string[]> {
  return (await readdir(directory).catch(ifMissing([]))).filter((name) => VOLUME_NAME.test(name));
}
