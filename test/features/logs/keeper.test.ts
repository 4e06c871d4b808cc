/** Keeping, on real files and with the real gzip. */

import { randomBytes } from 'node:crypto';
import { mkdtemp, readdir, readFile, rm, stat, statfs } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import t, { type Test } from 'tap';
import type { LoggedRun } from '../../../agents/node/common/container-logs.ts';
import { Keeper, type KeeperOptions } from '../../../src/features/logs/keep/keeper.ts';
import {
  filesIn,
  folderOf,
  listKept,
  readDroppedMs,
  readRecord,
} from '../../../src/features/logs/keep/kept-files.ts';
import { moveFormer, placeKeptLogs } from '../../../src/features/logs/keep/kept-place.ts';
import { Ledger } from '../../../src/features/logs/keep/ledger.ts';
import { recordOf } from '../../../src/features/logs/keep/run-record.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import { scratch } from '../../support/data-dir.ts';
import { interruptionsOf } from '../../support/interruptions.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { entryOf, type RunSpec, removeRun, type Written, writeRun } from './log-files.ts';

const KIB = 1024;
const never = new AbortController().signal;
const clock = new VirtualClock();
const nowMs = clock.nowMs();
const LIMITS = { bytesMax: 1024 * KIB, ageMsMax: 60_000, reserveBytes: 0, filesMax: 5 };

/** A file that gzip leaves about so large. */
const noise = (atMs: number, kib: number): Written[] => [
  [atMs, randomBytes(kib * KIB).toString('base64')],
];

function keeperAt(link: string, options: Partial<KeeperOptions> = {}) {
  const keeper = new Keeper({ clock, log }, { ...LIMITS, link, nodeName: 'a', ...options });
  const keep = (run: LoggedRun) => keeper.keep(recordOf(run, undefined), run.logPath);
  async function rest() {
    for (;;) {
      const state = await keeper.upkeep(never);
      if (state !== 'busy') return state;
    }
  }
  return { keeper, keep, rest };
}

async function inMemory(t: Test): Promise<string> {
  const root = await mkdtemp('/dev/shm/skein-log-');
  t.teardown(() => rm(root, { recursive: true }));
  return root;
}

async function setUp(t: Test, options: Partial<KeeperOptions> = {}, rootOf = scratch) {
  const root = await rootOf(t);
  const link = `${await scratch(t)}/kept-logs`;
  const { keeper, keep, rest } = keeperAt(link, options);
  async function ran(spec: RunSpec) {
    const run = await writeRun(root, spec);
    await keep(run);
    await removeRun(run);
    await rest();
    return run;
  }
  /** As `<pod>/<age>`. */
  async function kept() {
    const names: string[] = [];
    for (const run of await listKept(link)) {
      if (run.id === 'dropped') continue;
      const pod = (await readRecord(folderOf(link, run)))?.pod;
      for (const { age } of await filesIn(folderOf(link, run))) names.push(`${pod}/${age}`);
    }
    return names.sort();
  }
  return { root, link, keeper, keep, rest, ran, kept };
}

t.test('kept logs: a power cut at any step loses no line, and leaves nothing behind', async (t) => {
  const { root, keep, rest } = await setUp(t);
  const files: Written[][] = [[[nowMs, 'one']], [[nowMs, 'two']]];
  const run = await writeRun(root, { pod: 'p', files });
  const keeping = await interruptionsOf(t, root, () => keep(run));
  await removeRun(run);
  const packing = await interruptionsOf(t, root, rest);
  t.ok(keeping.length >= 4 && packing.length >= 6);
  for (const cut of [...keeping, ...packing]) {
    const folder = `${cut.root}/skein-logs-a`;
    await keeperAt(folder).rest();
    if (keeping.includes(cut)) {
      // Docker still has the container, and the pod agent removes it again.
      const again = { ...run, logPath: run.logPath.replace(root, cut.root) };
      await keeperAt(`${cut.root}/kept-logs`).keep(again);
      await removeRun(again);
      await keeperAt(folder).rest();
    }
    const own = folderOf(folder, run);
    t.same(await readdir(own), ['0.log.gz', '1.log.gz', 'record.json'], cut.after);
    const texts = await Promise.all([1, 0].map((age) => readFile(`${own}/${age}.log.gz`)));
    t.equal(`${gunzipSync(Buffer.concat(texts))}`, files.flat().map(entryOf).join(''));
  }
});

t.test('kept logs: a file is private at once, and compressed when Docker has let go', async (t) => {
  const { root, link, keep, rest } = await setUp(t);
  const run = await writeRun(root, { pod: 'p', files: [[[nowMs, 'one']]] });
  await Promise.all([keep(run), keep(run)]);
  await rest();
  t.equal((await stat(`${folderOf(link, run)}/0.log`)).mode & 0o777, 0o600);
  await removeRun(run);
  await rest();
  t.match(await stat(`${folderOf(link, run)}/0.log.gz`), { mode: 0o100600, mtimeMs: nowMs });
});

t.test("kept logs: a flood drops its own oldest files, and not another namespace's", async (t) => {
  const { link, ran, kept } = await setUp(t);
  await ran({ namespace: 'quiet', pod: 'old', files: [noise(nowMs - 900, 300)] });
  for (const pod of [1, 2, 3])
    await ran({ pod: `p${pod}`, files: [noise(nowMs + pod, 200), noise(nowMs + pod, 200)] });
  t.same(await kept(), ['old/0', 'p2/0', 'p3/0', 'p3/1']);
  t.same([await readDroppedMs(link, 'shop'), await readDroppedMs(link, 'quiet')], [nowMs + 2, 0]);
});

t.test('kept logs: they expire, and then nothing is left to look after', async (t) => {
  const { link, ran, kept } = await setUp(t);
  await ran({ pod: 'old', files: [noise(nowMs - 61_000, 1)] });
  await ran({ pod: 'new', files: [noise(nowMs - 59_000, 1)] });
  t.same(await kept(), ['new/0']);
  t.equal(await keeperAt(link, { ageMsMax: 0, bytesMax: 0 }).rest(), 'empty');
  t.same(await readdir(link), []);
});

t.test('kept logs: none expires while the time is in doubt', async (t) => {
  const { link, ran, kept } = await setUp(t);
  await ran({ pod: 'new', files: [noise(nowMs, 1)] });
  let isInDoubt = true;
  const ahead = Object.assign(new VirtualClock(nowMs + 3_600_000), { isInDoubt: () => isInDoubt });
  const keeper = new Keeper({ clock: ahead, log }, { ...LIMITS, link, nodeName: 'a' });
  await keeper.upkeep(never);
  t.same(await kept(), ['new/0']);
  isInDoubt = false;
  await keeper.upkeep(never);
  t.same(await kept(), []);
});

t.test('kept logs: they give way on their own disk, as far as needed', async (t) => {
  const { root, link, keeper, ran, kept } = await setUp(t, { bytesMax: 64 * 1024 * KIB });
  await ran({ namespace: 'quiet', pod: 'old', files: [noise(nowMs - 900, 1)] });
  await ran({ pod: 'p', files: [noise(nowMs, 4_200), noise(nowMs, 100)] });
  await keeper.giveUpWhile('/proc', async () => true);
  t.equal((await kept()).length, 3);
  await keeper.giveUpWhile(root, async () => (await kept()).length > 2);
  t.same(await kept(), ['old/0', 'p/0']);
  const { blocks, bsize } = await statfs(root);
  await keeperAt(link, { reserveBytes: blocks * bsize }).rest();
  t.same(await kept(), [], 'also without being asked');
});

t.test('kept logs: they follow a change of the runtime, also to another disk', async (t) => {
  const { root, link, keep, rest, ran, kept } = await setUp(t, {}, inMemory);
  const old = await ran({ pod: 'old', files: [[[nowMs - 2, 'one']], [[nowMs - 1, 'two']]] });
  await ran({ pod: 'too-large', files: [noise(nowMs - 5, 1_100)] });
  const before = await readRecord(folderOf(link, old));
  const other = await scratch(t);
  const run = await writeRun(other, { pod: 'new', runtime: 'containerd', files: [[[nowMs, '3']]] });
  await keep(run);
  t.equal((await stat(run.logPath)).nlink, 2, 'a hard link beside the logs');
  await removeRun(run);
  // A restart comes in between.
  await keeperAt(link).rest();
  await rest();
  t.same(await kept(), ['new/0', 'old/0', 'old/1']);
  t.same(await readRecord(folderOf(`${other}/skein-logs-a`, old)), before);
  t.match(await stat(`${folderOf(link, old)}/1.log.gz`), { mode: 0o100600, mtimeMs: nowMs - 2 });
  t.equal(await readDroppedMs(link, 'shop'), nowMs - 5);
  t.same(await readdir(root), ['containers']);
});

t.test('kept logs: they are not moved into memory, and expire where they are', async (t) => {
  const { root, link, ran, kept } = await setUp(t);
  const old = await ran({ pod: 'old', files: [noise(nowMs - 30_000, 1)] });
  await placeKeptLogs(link, `${await inMemory(t)}/skein-logs-a`);
  t.equal(await keeperAt(link).rest(), 'resting');
  t.same(await kept(), []);
  t.equal((await filesIn(folderOf(`${link}.former`, old))).length, 1);
  t.equal(await keeperAt(link, { ageMsMax: 20_000 }).rest(), 'empty');
  t.same(await readdir(root), ['containers']);
});

t.test('kept logs: they are not moved to a disk without room', async (t) => {
  const { link, ran, kept } = await setUp(t, {}, inMemory);
  await ran({ pod: 'old', files: [noise(nowMs, 1)] });
  await placeKeptLogs(link, `${await scratch(t)}/skein-logs-a`);
  const ledgers = { current: new Ledger(link), former: new Ledger(`${link}.former`) };
  const { blocks, bsize } = await statfs(link);
  t.notOk(await moveFormer(link, ledgers, blocks * bsize));
  t.same(await kept(), []);
  t.ok(await moveFormer(link, ledgers, 0));
  t.same(await kept(), ['old/0']);
});
