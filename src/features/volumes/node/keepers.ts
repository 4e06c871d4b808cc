/** Runs a keeper for each replicated volume in which this node has a part. */

import { mkdir, realpath } from 'node:fs/promises';
import { join } from 'node:path';
import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import type { VolumeDisk } from '../../../../agents/node/common/volume-disk.ts';
import type { ReconcileResult } from '../../../client/types.ts';
import { abortableWait } from '../../../lib/async.ts';
import {
  copyOn,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../resources/storage/replicated/replicated-volume.ts';
import type { NoteOrphan } from './orphans.ts';
import { Registration } from './registration.ts';
import { VOLUME_NAME } from './run-files.ts';
import { VolumeApi } from './volume-api.ts';
import { VolumeKeeper } from './volume-keeper.ts';

export type KeepersOptions = {
  readonly clusterId: string;
  /** The parent directory of copies. */
  readonly root: string;
  /** The parent of the volumes' run directories. It must be on a tmpfs. */
  readonly runDirectory: string;
  /** The parent of the daemons' state directories. Default: the directory that all daemons use. */
  readonly daemons?: string | undefined;
  /** The volumes that have files on this node. */
  readonly present: readonly string[];
  readonly disk: VolumeDisk;
  /** See KeeperDeps. */
  readonly flushMsMax?: number | undefined;
  readonly notify: (name: string, event: 'mounted' | 'lost') => void;
  readonly noteOrphan: NoteOrphan;
};

/**
 * The concurrency of the reconcilers. It is high because a step may wait for as long as there is no
 * quorum, and must not delay the steps of other volumes.
 */
const VOLUMES_MAX = 256;
const LATER_MS = 3000;
/** When the agent stops, it waits this long for running steps. Some cannot be interrupted. */
const STOP_MS = 3000;

/** Resolves with the keepers by the name of their volume, without waiting for the cluster. */
export async function runKeepers(
  agent: NodeAgentContext,
  options: KeepersOptions,
): Promise<ReadonlyMap<string, VolumeKeeper>> {
  await mkdir(options.root, { recursive: true, mode: 0o700 });
  // Resolve symbolic links, because paths are compared with the mount table, which has real paths.
  const root = await realpath(options.root);
  const keepers = new Map<string, VolumeKeeper>();
  const underWay = new Set<Promise<unknown>>();
  const keys = ({ metadata: { name }, status }: ReplicatedVolume) =>
    keepers.has(name) || (copyOn(status, agent.nodeName) && VOLUME_NAME.test(name)) ? [name] : [];
  const watches = [{ kind: REPLICATED_VOLUMES, keys }] as const;
  const common = { watches, concurrency: VOLUMES_MAX, timeoutMs: 'none' } as const;

  const steps = agent.reconcile({
    ...common,
    name: 'replicated-volumes',
    backoff: { initialMs: 200, maxMs: 5000 },
    async reconcile(name, signal): Promise<ReconcileResult> {
      const keeper = keepers.get(name) ?? addKeeper(name);
      for (;;) {
        const step: ReturnType<VolumeKeeper['step']> = keeper
          .step(signal)
          .finally(() => underWay.delete(step));
        underWay.add(step);
        const outcome = await abortableWait(step, signal);
        monitors.add(name);
        if (outcome === 'gone') keepers.delete(name);
        if (outcome === 'later') return { kind: 'again', afterMs: LATER_MS };
        if (outcome !== 'more') return { kind: 'done' };
      }
    },
  });
  const monitors = agent.reconcile({
    ...common,
    name: 'replicated-links',
    backoff: { initialMs: 50, maxMs: 500 },
    async reconcile(name, signal): Promise<ReconcileResult> {
      const keeper = keepers.get(name);
      const afterMs = keeper && (await abortableWait(keeper.watch(), signal));
      return afterMs === undefined ? { kind: 'done' } : { kind: 'again', afterMs };
    },
  });

  function addKeeper(name: string): VolumeKeeper {
    const { clusterId, daemons, runDirectory } = options;
    const api = new VolumeApi({ ...agent, clusterId }, name);
    const log = agent.log.child({ volume: name });
    const keeper = new VolumeKeeper(
      {
        api,
        clock: agent.clock,
        disk: options.disk,
        flushMsMax: options.flushMsMax,
        log,
        registration: new Registration({ client: agent.client, api, log }, name),
        noteOrphan: (isOrphan) => options.noteOrphan(name, isOrphan),
        keeperOf: (other) => keepers.get(other),
        notify: (event) => options.notify(name, event),
        wake: () => steps.add(name),
      },
      { name, daemons, copy: join(root, name), run: join(runDirectory, name) },
    );
    keepers.set(name, keeper);
    return keeper;
  }

  for (const name of new Set(options.present)) {
    addKeeper(name);
    steps.add(name);
  }
  agent.defer(async () => {
    for (const keeper of keepers.values()) keeper.handOver();
    await abortableWait(Promise.allSettled(underWay), AbortSignal.timeout(STOP_MS)).catch(() => {});
  });
  return keepers;
}
