/** Makes backups of the site, and holds each that is called good against the observer's ledgers. */

import type { BackupRun } from '../../src/features/backups/kinds/backup-run.ts';
import { waitFor } from '../e2e/support/cluster.ts';
import { shopBooks } from './observer/books.ts';
import { Violation } from './observer/observer.ts';
import type { Scene } from './scene.ts';
import { WORK_DEADLINE_MS } from './site.ts';

export type Backup = { readonly name: string; readonly beganMs: number };

const COPY = 'restored';

/** Asks for a run, without waiting for it. */
export async function beginBackup({ site }: Scene): Promise<Backup> {
  const backup = { name: `run-${Date.now()}`, beganMs: performance.now() };
  const [metadata, spec] = [{ name: backup.name }, { schedule: 'nightly' }];
  await site.apply({ apiVersion: 'skein.io/v1', kind: 'BackupRun', metadata, spec });
  return backup;
}

/** Resolves when the run has ended: true if Skein calls it good. */
export async function isCalledGood({ api }: Scene, { name }: Backup): Promise<boolean> {
  const path = `/apis/skein.io/v1/backupruns?fieldSelector=metadata.name=${name}`;
  const ended = async () => {
    const phase = (await api.list<BackupRun>(path))[0]?.status?.phase;
    return phase !== 'Running' && phase;
  };
  return (await waitFor(`the backup ${name} to end`, ended, WORK_DEADLINE_MS)) === 'Completed';
}

/** Makes a backup while all is well. */
export async function backUp(scene: Scene): Promise<Backup> {
  return expectGood(scene, await beginBackup(scene));
}

/** Waits for a run that no fault has hit, so it has to be good. */
export async function expectGood(scene: Scene, backup: Backup): Promise<Backup> {
  if (await isCalledGood(scene, backup)) return backup;
  const run = await scene.site.kubectl('describe', 'backuprun', backup.name);
  throw new Violation('restorable', ['a backup has failed without a fault', run]);
}

/** Restores the shop beside the original, reads its books from its own web tier, and deletes it. */
export async function rehearseRestore(scene: Scene, { name, beganMs }: Backup): Promise<void> {
  const { site, api, observer } = scene;
  const restore = ['restore', '--run', name, '--namespace', 'shop', '--as', COPY];
  const inCopy = (...args: string[]) => site.kubectl('-n', COPY, ...args);
  try {
    await site.skein(await site.cluster.leader(), ...restore);
    await inCopy('rollout', 'status', 'statefulset/database', '--timeout=5m');
  } catch (error) {
    throw new Violation('restorable', [String(error)]);
  }
  const books = shopBooks((path) =>
    inCopy('exec', 'deployment/web', '--', 'wget', '-qO-', `http://127.0.0.1:8080${path}`),
  );
  await observer.restorable([...books, api.book(COPY)], beganMs);
  await site.noteLoopDevices();
  await site.keepBriefly(COPY);
  await site.kubectl('delete', 'namespace', COPY);
}
