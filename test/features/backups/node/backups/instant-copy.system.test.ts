/** Copies of one instant, with the kernel's freezer and a real SQLite. */

import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, readdir, rmdir, writeFile } from 'node:fs/promises';
import { DatabaseSync } from 'node:sqlite';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import t, { type Test } from 'tap';
import { wasFrozen } from '../../../../../agents/node/common/freeze-marks.ts';
import { isFrozen } from '../../../../../src/extension/containers/freezer.ts';
import {
  archiveFiles,
  cloneFiles,
  copyEntries,
  flushFiles,
} from '../../../../../src/features/backups/node/backups/file-commands.ts';
import { whileFrozen } from '../../../../../src/features/backups/node/backups/freeze.ts';
import { copyAtOneInstant } from '../../../../../src/features/backups/node/backups/instant-copy.ts';
import { openVolume } from '../../../../../src/features/backups/node/backups/open-volume.ts';
import { readLiveFiles } from '../../../../../src/features/backups/node/common/live-files.ts';
import { unmountBelow } from '../../../../../src/lib/linux/remove-tree.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { DESCRIBE_TREE, MAKE_TREE } from '../../../../support/file-tree.ts';
import { until } from '../../../../support/until.ts';
import { shell, signal, VOLUME } from './writer.ts';

const BANK = `
  const db = new (require('node:sqlite').DatabaseSync)('books.db');
  db.exec(\`pragma synchronous = off; create table account(id integer primary key, balance, notes);
    with recursive n(i) as (select 0 union all select i + 1 from n where i < 1999)
    insert into account select i, 0, randomblob(3000) from n\`);
  const add = (sum) => \`update account set balance = balance + \${sum} where id = \${Math.floor(Math.random() * 2000)};\`;
  setInterval(() => db.exec('begin;' + add(1) + add(-1) + 'commit'), 1);
  console.log('open');`;

/** Runs a command in a cgroup that is named like a container's. Resolves at its first output. */
async function container(t: Test, cwd: string, [program = '', ...args]: string[]) {
  const id = randomBytes(32).toString('hex');
  const group = `${['/sys/fs/cgroup/freezer', '/sys/fs/cgroup'].find(existsSync)}/${id}`;
  await mkdir(group);
  const child = spawn(program, args, { cwd });
  const ended = once(child, 'exit');
  t.teardown(async () => {
    child.kill('SIGKILL');
    await ended;
    await rmdir(group);
  });
  await once(child.stdout, 'data');
  await writeFile(`${group}/cgroup.procs`, `${child.pid}`);
  return { id, pid: child.pid ?? 0 };
}

t.test('instant copy: the books of a running SQLite add up', async (t) => {
  const volumesDir = await scratch(t);
  const files = `${volumesDir}/${VOLUME.name}`;
  await mkdir(files);
  const bank = await container(t, files, [process.execPath, '--eval', BANK]);
  const ports = { volumesDir, freeBytes: async () => Infinity, containersOf: async () => [bank] };
  const source = { volume: VOLUME, instant: { pods: [], isBusy: true } };
  const copy = await openVolume(ports, source, signal);
  t.equal(await copy.findChange(), undefined);
  t.notOk(await isFrozen(bank));
  const books = new DatabaseSync(`${copy.directory}/books.db`);
  const query = 'select sum(balance) as sum, max(balance) > 0 as hasMoved from account';
  t.has(books.prepare(query).get(), { sum: 0, hasMoved: 1 });
  books.close();
  await copy.close();

  const live = await openVolume({ ...ports, containersOf: async () => [] }, source, signal);
  t.match((await live.findChange())?.message, "something other than the claim's pods writes");
  t.strictSame(await readdir(`${volumesDir}/.backups`), []);
});

t.test('instant copy: it follows every kind of change between its passes', async (t) => {
  const [from, to] = [await scratch(t), await scratch(t)];
  await shell(
    from,
    `${MAKE_TREE}; mkdir -p old/deep dir; seq 99999 > old/deep/big; touch file gone dir/x`,
  );
  const changes = [
    'mv old new; rm -r gone dir file; ln -s /etc dir; mkdir file; seq 99999 > file/big',
    `ln setuid hard; mkfifo pipe; echo more >> new/deep/big; touch "$(printf 'a\\nb\\377')" 'c\\n'`,
  ];
  // A pass asks for the room between its survey and its copy.
  const freeBytes = () => shell(from, changes.shift() ?? '').then(() => Infinity);
  await copyAtOneInstant({
    from,
    to,
    signal,
    disk: { volumesDir: '', freeBytes },
    writers: async () => [],
  });
  const describe = `${DESCRIBE_TREE}; find . -printf '%p %n %T@\\n' | sort`;
  t.equal(await shell(to, describe), await shell(from, describe));
});

t.test('instant copy: a link in the place of a folder leads nowhere, on either side', async (t) => {
  const [from, to, outside] = [await scratch(t), await scratch(t), await scratch(t)];
  await shell(
    from,
    `ln -s ${outside} in; touch in/secret; mkdir out; touch out/file; ln -s ${outside} ${to}/out`,
  );
  await Promise.allSettled([cloneFiles({ from, to, signal }, ['./in/secret', './out/file'])]);
  t.notOk(existsSync(`${to}/in/secret`));
  t.strictSame(await readdir(outside), ['secret']);
});

t.test('instant copy: a device or a pipe in the place of a file is not opened', async (t) => {
  const [from, to] = [await scratch(t), await scratch(t)];
  await shell(from, 'mknod null c 1 3; mkfifo pipe');
  await t.rejects(flushFiles(from, ['./null'], signal), /permission denied/);
  await cloneFiles({ from, to, signal: AbortSignal.timeout(20_000) }, ['./null', './pipe']);
  await t.resolves(shell(to, 'test -c null; test -p pipe'));
});

t.test('instant copy: it makes room when the disk runs short, and is then not used', async (t) => {
  const volumesDir = await scratch(t);
  await shell(volumesDir, `mkdir -p .backups/crashed ${VOLUME.name}; seq 9 > ${VOLUME.name}/file`);
  let free = 2 ** 30;
  const ports = { volumesDir, freeBytes: async () => free, containersOf: async () => [] };
  const source = { volume: VOLUME, instant: { pods: [], isBusy: true } };
  const copy = await openVolume(ports, source, signal);
  t.teardown(copy.close);
  t.notOk(existsSync(`${volumesDir}/.backups/crashed`));
  free = 2 ** 20;
  await until(() => !existsSync(copy.directory), 'the copy is removed');
  await t.rejects(copy.findChange(), /run out of room/);
});

t.test('live files: a bad sector or a missing program does not pass for a change', async (t) => {
  const [root, to] = [await scratch(t), await scratch(t)];
  t.teardown(() => unmountBelow(root));
  // The device ends in the middle of the file.
  await shell(
    root,
    `mkdir files; seq 900000 > 'files/a: é'; mkfs.ext4 -q -b 4096 -O ^has_journal -d files image 8M
    mount -o loop,ro image files; ls -lR files; truncate -s 4M image
    losetup --set-capacity $(findmnt -no SOURCE files)`,
  );
  const [from, unreadable] = [`${root}/files`, /a: é.*(read to its end|Input.output error)/];
  await t.rejects(buffer(archiveFiles(from, signal)), unreadable);
  await t.rejects(
    copyEntries({ from, to, signal }, [Buffer.from('./a: é').toString('latin1')]),
    unreadable,
  );
  await t.rejects(buffer(readLiveFiles(['env', 'absent-program'], { signal })), /absent-program/);

  await shell(to, 'rm -f ./*; head -c 30M /dev/zero > log');
  const archive = archiveFiles(to, signal);
  await archive.next();
  await shell(to, ': > log');
  await t.resolves(buffer(archive), 'a file that does shrink');
});

t.test('freeze: it ends at its limit, also if its process is killed', async (t) => {
  const pod = await container(t, '/', ['sh', '-c', 'echo; exec sleep 600']);
  const endless = (limited: AbortSignal) => pause(600_000, undefined, { signal: limited });
  await t.rejects(whileFrozen([pod], { limitMs: 500, signal }, endless), /0.5 s was too short/);
  t.notOk(await isFrozen(pod));

  const script = `
    import { whileFrozen } from './src/features/backups/node/backups/freeze.ts';
    const limits = { limitMs: 5000, signal: new AbortController().signal };
    await whileFrozen([${JSON.stringify(pod)}], limits, () => process.kill(process.pid, 'SIGKILL'));`;
  const cwd = `${import.meta.dirname}/../../../../..`;
  await once(spawn(process.execPath, ['--input-type=module', '--eval', script], { cwd }), 'exit');
  t.ok(await isFrozen(pod));
  t.ok(wasFrozen(pod.id, 0), 'the next process knows that probes do not count');
  await until(async () => !(await isFrozen(pod)), 'the watchdog thaws it');
});
