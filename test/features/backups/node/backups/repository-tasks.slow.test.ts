/** The tasks of one node with the real restic. The cases share a repository with the run `first`. */

import assert from 'node:assert';
import { glob, readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { AbandonedLocks } from '../../../../../src/features/backups/node/backups/abandoned-locks.ts';
import { performInRepository } from '../../../../../src/features/backups/node/backups/repository-tasks.ts';
import type { RepositoryTask } from '../../../../../src/features/backups/protocol/backup-orders.ts';
import { parseAccess } from '../../../../../src/features/backups/restic/access.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { directoryRepository } from '../../../../support/repositories.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

const SLOW = { timeout: 400_000 };
t.setTimeout(0);

const { url, credentials } = await directoryRepository(t);
const writer = {
  directory: await scratch(t),
  volumesDir: await scratch(t),
  locks: new AbandonedLocks(new VirtualClock()),
  signal: new AbortController().signal,
  state: { read: () => [Buffer.from('state')], keyOf: async () => 'key', verify: async () => {} },
  archiveFrom: () => [Buffer.from('image')],
};

/** Resolves with the part that the task has saved, if any. */
async function perform(name: string, work: object) {
  const run = { site: 'here', schedule: 'nightly', run: name };
  const task = { ...work, run, access: parseAccess(url, credentials), limitKiBps: 0 };
  const report = await performInRepository(writer as never, task as RepositoryTask);
  assert(report.kind === 'done');
  return report.saved;
}

await perform('first', { action: 'Open', mayCreate: true });
const state = await perform('first', { action: 'State' });
const image = await perform('first', { action: 'Image', image: 'old' });
const parts = { state, volumes: [], images: [{ ...image, names: ['old:1'] }], failed: [] };
await perform('first', { action: 'Index', parts });

t.test('repository tasks: no run takes the name of a stored one', SLOW, async (t) => {
  await t.rejects(perform('first', { action: 'Open' }), /has a run first; take another name/);
});

t.test("repository tasks: another image's snapshot does not count as saved", SLOW, async (t) => {
  for (const attempt of ['at first', 'when the task is repeated']) {
    const saved = await perform('second', { action: 'Image', image: 'new' });
    t.not(saved?.snapshot, image?.snapshot, attempt);
  }
});

t.test("repository tasks: a trial does not pass by the node's cache", SLOW, async (t) => {
  for await (const path of glob(`${url}/index/*`))
    await writeFile(path, (await readFile(path)).reverse());
  await t.rejects(perform('first', { action: 'Verify' }), /restic|damaged/);
});
