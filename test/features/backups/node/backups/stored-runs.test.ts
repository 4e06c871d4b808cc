/** What completes, passes and removes runs. `cluster/backups/*.slow.test.ts` run a real restic. */

import { buffer } from 'node:stream/consumers';
import t from 'tap';
import { AbandonedLocks } from '../../../../../src/features/backups/node/backups/abandoned-locks.ts';
import {
  completeRun,
  pruneRuns,
} from '../../../../../src/features/backups/node/backups/stored-runs.ts';
import { trialRestore } from '../../../../../src/features/backups/node/backups/trial-restore.ts';
import {
  listRuns,
  PART_FILES,
  type RunIndex,
  tagsOf,
} from '../../../../../src/features/backups/restic/layout.ts';
import type { Restic, Snapshot } from '../../../../../src/features/backups/restic/restic.ts';
import type { RunName } from '../../../../../src/features/backups/restic/schemas.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

type Task = Parameters<typeof pruneRuns>[1];

const EMPTY_ARCHIVE = '\0'.repeat(1024);

const stateKey = async () => 'key';
const nameOf = (run: string): RunName => ({ site: 'here', schedule: 'nightly', run });
const taskOf = (run: string, more: Partial<Task> = {}) =>
  ({
    action: 'Prune',
    run: nameOf(run),
    access: { url: 'memory' },
    retention: { last: 1 },
    timeZone: 'UTC',
    inUse: [],
    ...more,
  }) as Task;

/** A repository in memory. */
class Repository {
  readonly stored = new Map<string, Snapshot & { text: string; readonly file: string }>();
  /** The commands that have removed something, in order. */
  readonly removals: string[] = [];
  locks: string[] = [];
  #count = 0;

  readonly restic = {
    inventory: async () => ({ snapshots: [...this.stored.values()], unreadable: [] }),
    backupStream: async (input: Buffer[], { tags, file }: { tags: string[]; file: string }) =>
      this.#put(tags, file, input.join('')),
    read: async (id: string, file: string) => this.#read(id, file),
    dump: (id: string, file = '') => [Buffer.from(this.#read(id, file))],
    forget: async (ids: readonly string[]) => {
      if (ids.length > 0)
        this.removals.push(`forget ${ids.map((id) => this.stored.get(id)?.file || 'files')}`);
      for (const id of ids) this.stored.delete(id);
    },
    prune: async () => this.removals.push('prune'),
    locks: async () => this.locks,
    unlock: async () => this.removals.push('stale locks'),
    unlockAll: async () => this.removals.push('all locks'),
  } as unknown as Restic;

  /** Saves a part of each format, and no index. */
  saveParts(name: RunName): RunIndex {
    const save = (part: keyof typeof PART_FILES, file: string = PART_FILES[part]) =>
      this.#put(tagsOf(name, part), file, EMPTY_ARCHIVE);
    const root = { uid: 0, gid: 0, mode: 0o755 };
    return {
      ...name,
      state: save('state'),
      volumes: [
        { ...save('volume'), namespace: 'shop', claim: 'db', format: 'tar' },
        // The archive of a directory is larger than its files.
        {
          ...save('volume', ''),
          bytes: 0,
          entries: 0,
          namespace: 'shop',
          claim: 'web',
          format: 'files',
          root,
        },
      ],
      images: [{ ...save('image'), names: ['shop:1'] }],
      failed: [],
    };
  }

  async saveRuns(...names: RunName[]): Promise<this> {
    for (const name of names) await completeRun(this.restic, this.saveParts(name), stateKey);
    return this;
  }

  async prune(task: Task): Promise<string[]> {
    return (await pruneRuns(this.restic, task, new AbandonedLocks(new VirtualClock()))).kept;
  }

  #put(tags: string[], file: string, text: string) {
    const id = String(++this.#count);
    this.stored.set(id, { id, time: new Date(this.#count * 1000).toISOString(), tags, file, text });
    return { snapshot: id, bytes: text.length };
  }

  #read(id: string, file: string): string {
    const found = this.stored.get(id);
    if (found?.file !== file) throw new Error('no such file');
    return found.text;
  }
}

/** Without room, so that it writes no files. */
const trial = ({ restic }: Repository, run: string, verify = buffer) =>
  trialRestore({
    restic,
    task: taskOf(run),
    state: { verify },
    freeBytes: async () => -1,
  } as never);

t.test('stored runs: a run that has lost any part gets no index', async (t) => {
  for (const id of '1234') {
    const repository = new Repository();
    const index = repository.saveParts(nameOf('a'));
    repository.stored.delete(id);
    await t.rejects(completeRun(repository.restic, index, stateKey), /has lost parts/);
    t.strictSame(await listRuns(repository.restic), []);
  }
});

t.test('stored runs: a trial passes only if every part of that run is read in full', async (t) => {
  const whole = await new Repository().saveRuns(nameOf('a'));
  await t.resolves(trial(whole, 'a'));
  await t.rejects(trial(whole, 'b'), /does not list run b/);
  await t.rejects(
    trial(whole, 'a', () => Promise.reject(new Error('torn'))),
    /the state cannot .* torn/,
  );
  for (const [file, damage, expected] of [
    [PART_FILES.volume, { text: 'da' }, /claim shop\/db .* 2 of 1024 bytes/],
    [PART_FILES.image, { text: 'da' }, /image shop:1 .* 2 of 1024 bytes/],
    ['', { file: 'lost' }, /claim shop\/web cannot be read/],
  ] as const) {
    const repository = await new Repository().saveRuns(nameOf('a'));
    for (const one of repository.stored.values()) if (one.file === file) Object.assign(one, damage);
    await t.rejects(trial(repository, 'a'), expected);
  }
});

t.test('stored runs: pruning takes only spent runs of its schedule, the index first', async (t) => {
  const foreign = [
    { ...nameOf('x'), site: 'there' },
    { ...nameOf('y'), schedule: 'weekly' },
  ];
  const repository = await new Repository().saveRuns(...foreign, ...['a', 'b', 'c'].map(nameOf));
  t.strictSame(await repository.prune(taskOf('c', { inUse: ['a'] })), ['c', 'a']);
  t.strictSame(repository.removals, [
    'forget index.json',
    'forget state.backup,volume.tar,files,image.tar',
    'prune',
  ]);
  for (const run of ['a', 'c']) await t.resolves(trial(repository, run));
});

t.test('stored runs: parts without an index stay for as long as a whole run would', async (t) => {
  const repository = await new Repository().saveRuns(nameOf('a'));
  const { state } = repository.saveParts(nameOf('b'));
  const retention = { last: 2 };
  await repository.saveRuns(nameOf('c'));
  await repository.prune(taskOf('c', { retention }));
  t.strictSame(repository.removals, [], 'and they displace no run');
  await repository.saveRuns(nameOf('d'));
  await repository.prune(taskOf('d', { retention }));
  t.notOk(repository.stored.has(state.snapshot));
});

t.test('stored runs: a run that has lost a part displaces no whole one', async (t) => {
  const repository = await new Repository().saveRuns(...['a', 'b', 'c'].map(nameOf));
  repository.stored.delete('7');
  t.strictSame(await repository.prune(taskOf('c', { retention: { last: 2 } })), ['c', 'b', 'a']);
});

t.test('stored runs: a repository that lacks the current run is not pruned', async (t) => {
  const repository = await new Repository().saveRuns(nameOf('a'), nameOf('b'));
  await t.rejects(repository.prune(taskOf('c')), /does not list run c/);
  t.strictSame(repository.removals, []);
});

t.test('stored runs: without a spent run only a repeated attempt prunes', async (t) => {
  const repository = await new Repository().saveRuns(nameOf('a'));
  await repository.prune(taskOf('a'));
  t.strictSame(repository.removals, []);
  await repository.prune(taskOf('a', { isRepeated: true }));
  t.strictSame(repository.removals, ['prune']);
});

t.test('stored runs: in a shared repository, locks go only when none is renewed', async (t) => {
  const clock = new VirtualClock();
  const locks = new AbandonedLocks(clock);
  const repository = await new Repository().saveRuns(nameOf('a'));
  const removedAfter = async (minutes: number, ...ids: string[]) => {
    clock.advance(minutes * 60_000);
    repository.locks = ids;
    await locks.remove(repository.restic, taskOf('a'));
    return repository.removals.splice(0);
  };
  t.strictSame(await removedAfter(0, 'dead'), ['stale locks'], 'it is not shared yet');
  await repository.saveRuns({ ...nameOf('x'), site: 'there' });
  t.strictSame(await removedAfter(30, 'dead', 'renewed'), []);
  t.strictSame(await removedAfter(29, 'dead', 'renewed'), []);
  t.strictSame(await removedAfter(1, 'dead', 'renewed'), ['all locks']);
});
