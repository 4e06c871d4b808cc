/**
 * Checks that each local volume has its data in place, and repairs what it can. It never creates
 * data.
 */

import type { ReconcileResult } from '../../../../src/client/types.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { exists } from '../../../../src/lib/missing-files.ts';
import { nodeOfLocalVolume } from '../../../../src/resources/core/volumes/storage.ts';
import { isSizedLocal } from '../../../../src/resources/storage/sized-local.ts';
import type { PersistentVolume } from '../../../common/kinds.ts';
import type { LocalVolumeProblem } from '../../../common/local-volume-report.ts';
import type { NodeAgentContext } from '../../common/node-agent.ts';
import type { VolumeDisk } from '../../common/volume-disk.ts';
import { refusesWrites } from '../file-system.ts';
import type { DeletedVolumes } from './deleted-volumes.ts';
import { needsData } from './provisioning.ts';
import type { SizedVolumes } from './sized-volumes.ts';
import type { VolumeRecords } from './volume-records.ts';

type Deps = NodeAgentContext & {
  readonly disk: VolumeDisk;
  /** By the name of a volume. */
  readonly mutex: KeyedMutex;
  readonly deleted: Readonly<Record<'directories' | 'images', DeletedVolumes>>;
  readonly records: VolumeRecords;
  readonly sized: () => Promise<SizedVolumes>;
};

const CHECK_MS = { healthy: 30_000, failed: 5_000 };
/**
 * The disk is scanned periodically for data without a PersistentVolume. No event reports such data,
 * and its disk may be mounted late.
 */
const SCAN_MS = 60_000;

/** Starts the checks of the volumes below `root`. Returns their current problems by name. */
export function checkVolumes(deps: Deps, root: string): ReadonlyMap<string, LocalVolumeProblem> {
  const { client, nodeName, mutex, disk, records, log } = deps;
  const problems = new Map<string, LocalVolumeProblem>();
  const check = async (name: string): Promise<ReconcileResult> => {
    const volume = client.informer('PersistentVolume').get({ name });
    const isNeeded = volume !== undefined && needsData(volume, nodeName);
    const problem = isNeeded ? await findProblem(deps, root, volume) : undefined;
    if (problem?.message !== problems.get(name)?.message) {
      if (problem) {
        problems.set(name, problem);
        log.warn({ volume: name, error: problem.message }, 'a local volume cannot be used');
      } else {
        problems.delete(name);
      }
      disk.changed();
    }
    await records.check(name);
    if (!isNeeded) return { kind: 'done' };
    if (!problem) await records.maybeSave(volume);
    return { kind: 'again', afterMs: problem ? CHECK_MS.failed : CHECK_MS.healthy };
  };
  const checks = deps.reconcile({
    name: 'local-volume-checks',
    watches: [
      {
        kind: 'PersistentVolume',
        keys: ({ metadata }) => [metadata.name],
        filter: ({ object }) => nodeOfLocalVolume(object) === nodeName,
      },
    ],
    async reconcile(name, signal) {
      const end = await mutex.take(name, signal);
      return check(name).finally(end);
    },
  });
  const scan = async (): Promise<ReconcileResult> => {
    for (const one of Object.values(deps.deleted)) await one.load();
    for (const name of await records.suspects()) checks.add(name);
    return { kind: 'again', afterMs: SCAN_MS };
  };
  deps.reconcile({ name: 'local-volume-scans', watches: [], reconcile: scan }).add('disk');
  return problems;
}

async function findProblem(
  { client, nodeName, deleted, sized }: Deps,
  root: string,
  volume: PersistentVolume,
): Promise<LocalVolumeProblem | undefined> {
  const { name } = volume.metadata;
  const isSized = isSizedLocal(volume);
  const kept = isSized ? deleted.images : deleted.directories;
  if (await kept.has(name)) {
    // The cache may still show the volume from before its deletion.
    if (!needsData(await client.get('PersistentVolume', { name }), nodeName)) return undefined;
    try {
      await kept.bringBack(name);
    } catch (error) {
      const message = `its deleted data cannot be put back: ${messageOf(error)}`;
      return { name, reason: 'VolumeDataMissing', message };
    }
  }
  const path = isSized ? `${root}/sized/${name}/image` : `${root}/${name}`;
  if (await refusesWrites(path)) {
    const message = `the disk of ${path} is read-only or has failed`;
    return { name, reason: 'VolumeDiskFailed', message };
  }
  if (!(await exists(path))) {
    return { name, reason: 'VolumeDataMissing', message: `${path} is missing` };
  }
  try {
    if (isSized) await (await sized()).keepMounted(name);
    return undefined;
  } catch (error) {
    return { name, reason: 'VolumeNotMounted', message: messageOf(error) };
  }
}
