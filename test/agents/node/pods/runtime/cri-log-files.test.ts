import { readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import {
  createLog,
  deleteLog,
  markedLogs,
  shiftLog,
} from '../../../../../agents/node/pods/runtime/containerd/cri-log-files.ts';
import { listLogFiles } from '../../../../../agents/node/pods/runtime/logs/log-files.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { interruptionsOf } from '../../../../support/interruptions.ts';

/** The contents by age. */
async function contentsOf(logPath: string): Promise<Record<number, string>> {
  const files = await listLogFiles(logPath);
  const read = files.map(async ({ age, path }) => [age, await readFile(path, 'utf8')]);
  return Object.fromEntries(await Promise.all(read));
}

t.test('CRI log files: a rotation that is repeated after a crash drops one file', async (t) => {
  const root = await scratch(t);
  for (const [age, suffix] of ['', '.1', '.2', '.3', '.4'].entries())
    await writeFile(`${root}/0.log${suffix}`, `was ${age}`);
  const cuts = await interruptionsOf(t, root, () => shiftLog(`${root}/0.log`, 4));
  t.ok(cuts.length >= 3);
  for (const cut of cuts) {
    const logPath = `${cut.root}/0.log`;
    if (await exists(logPath)) await shiftLog(logPath, 4);
    t.same(await contentsOf(logPath), { 1: 'was 0', 2: 'was 1', 3: 'was 2' }, cut.after);
  }
});

t.test("CRI log files: a removal spares other attempts, and a successor's log", async (t) => {
  const root = await scratch(t);
  const log = (letter: string, attempt: number) => ({
    id: letter.repeat(64),
    logPath: `${root}/pod/app/${attempt}.log`,
  });
  const [first, successor, other] = [log('a', 1), log('b', 1), log('c', 11)];
  for (const one of [first, successor, other]) await createLog(one);
  await deleteLog(first);
  t.same(await markedLogs(root), [successor, other]);
  t.ok(await exists(successor.logPath));
  await deleteLog(successor);
  t.ok(await exists(other.logPath));
  await deleteLog(other);
  t.notOk(await exists(`${root}/pod`));
});
