/** What must hold with every version of restic when a repository is damaged or changed. */

import assert from 'node:assert';
import { globSync } from 'node:fs';
import { readdir, rename, writeFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import type { Test } from 'tap';
import {
  fillVolume,
  restoreVolume,
} from '../../../../../src/features/backups/node/common/fill-volume.ts';
import { surveyFiles } from '../../../../../src/features/backups/node/common/survey-files.ts';
import { parseAccess } from '../../../../../src/features/backups/restic/access.ts';
import { chooseRun } from '../../../../../src/features/backups/restic/choose-run.ts';
import { listRuns, readIndex } from '../../../../../src/features/backups/restic/layout.ts';
import {
  passphrasesOf,
  readStream,
  readVolume,
  type StoredVolume,
} from '../../../../../src/features/backups/restic/read-part.ts';
import { readNamespace } from '../../../../../src/features/backups/state/read-namespace.ts';
import { scratch } from '../../../../support/data-dir.ts';
import { invertByte, signal, Writer } from './writer.ts';

const VERIFY = { action: 'Verify' };

/** Adds the tests to `t`. They use the first restic on the PATH. */
export function testDamage(t: Test): void {
  const slow = { timeout: 0 };
  t.test(
    'backups: a damaged folder fails the trial and both ways of restoring',
    slow,
    damagedFolder,
  );
  t.test('backups: a run outlasts the listings that lack its index', slow, hiddenIndex);
  t.test('backups: runs outlast a new password', slow, newPassword);
  t.test('backups: no kind of file makes a run of release 0.4.0 look damaged', slow, uncountedRun);
}

async function damagedFolder(t: Test): Promise<void> {
  // No byte is lost with this folder, so only a count of entries can tell.
  const writer = await Writer.start(t, 'mkdir a z; echo data > a/file; ln -s ../a z/link');
  const { restic } = writer;
  const part = await writer.saveRun('first');
  const { entries, ...uncounted } = part;
  t.equal(entries, 4);
  const target = await scratch(t);
  const ways = [
    (one: StoredVolume) => restoreVolume(target, one, { restic, signal }),
    (one: StoredVolume) => fillVolume(target, { archive: readVolume(restic, one) }, signal),
  ];
  for (const way of ways) {
    await t.rejects(way({ ...part, entries: 5 }), /it has 4 of 5 entries/);
  }

  await writer.damageFolder(part.snapshot, 'z');
  for (const way of ways) {
    for (const one of [part, uncounted]) await t.rejects(way(one), { code: 'data-damaged' });
  }
  for (writer.freeBytes of [0, Infinity]) {
    await t.rejects(
      writer.perform('first', VERIFY),
      /shop\/data cannot be read back .*new repository/,
    );
  }
  t.match(await listRuns(restic), [{ isComplete: false }]);

  await writer.damageFolder(part.snapshot, 'z');
  await writer.perform('first', VERIFY);
  t.match(await listRuns(restic), [{ isComplete: true }], 'it is whole once the byte is back');
  t.strictSame(await readdir(`${writer.root}/.backups`), []);
}

async function hiddenIndex(t: Test): Promise<void> {
  const writer = await Writer.start(t, 'echo data > file');
  const prune = (last: number) =>
    writer.perform('second', {
      action: 'Prune',
      retention: { last },
      timeZone: 'UTC',
      inUse: [],
      indexed: ['first'],
    });
  const count = async () => (await readdir(`${writer.url}/snapshots`)).length;
  for (const run of ['first', 'second']) await writer.saveRun(run);
  const { index } = chooseRun(await listRuns(writer.restic), { run: 'first' });
  const [cached = ''] = globSync(`${writer.root}/backups/cache/**/${index}`);
  await invertByte(cached);
  t.strictSame((await prune(2)).kept, ['second', 'first'], 'its copy in the cache is damaged');

  const path = `${writer.url}/snapshots/${index}`;
  await invertByte(path);
  await t.rejects(prune(1), new RegExp(`snapshots/${index} cannot be read`));
  const runs = await listRuns(writer.restic);
  t.throws(() => chooseRun(runs, {}), /may be the newest run/);
  t.equal(chooseRun(runs, { run: 'second' }).run, 'second');
  const { saved } = await writer.saveVolume('second', { claim: 'shop/new' });
  assert(saved, 'backups go on meanwhile');
  await invertByte(path);

  await rename(path, `${writer.root}/hidden`);
  t.strictSame((await prune(2)).incomplete, ['first']);
  await rename(`${writer.root}/hidden`, path);
  t.equal(await count(), 7, 'not even the spare part is removed');
  await prune(1);
  t.equal(await count(), 3);
  await t.rejects(
    buffer(readVolume(writer.restic, saved)),
    { code: 'data-damaged' },
    'a part that is gone',
  );
}

async function newPassword(t: Test): Promise<void> {
  const writer = await Writer.start(t, 'echo data > file');
  await writer.saveRun('first');
  const [former, password] = [writer.password, 'the second long password'];
  await writeFile(`${writer.root}/new`, password);
  await writer.command('key', 'passwd', `--new-password-file=${writer.root}/new`);
  writer.password = password;
  await t.resolves(writer.perform('first', VERIFY));

  const { restic, url } = writer;
  const { stateKey, ...old } = await readIndex(restic, chooseRun(await listRuns(restic), {}).index);
  t.notMatch(stateKey, former);
  const state = await buffer(readStream(restic, old.state, 'state'));
  const openOld = (more: object) => {
    const passphrases = passphrasesOf(
      old,
      parseAccess(url, { RESTIC_PASSWORD: password, ...more }),
    );
    return readNamespace(ReadableStream.from([state]), { passphrases, namespace: 'default' });
  };
  await t.rejects(
    openOld({}),
    /needs the former password.* FORMER_PASSWORDS/,
    'a run of release 0.4.0',
  );
  await t.resolves(openOld({ FORMER_PASSWORDS: `a wrong one\r\n${former}\n` }));
  await t.rejects(
    writer.perform('first', { action: 'Index', parts: old }),
    /changed during the run/,
  );
}

/** That release saved every local volume as files, and recorded only restic's count of bytes. */
async function uncountedRun(t: Test): Promise<void> {
  const script = 'seq 999 > a; ln a b; ln -s a c; mkdir d; truncate -s 3M e; touch f; mkfifo g';
  const { restic, files } = await Writer.start(t, script);
  const part = await restic.backupDirectory(files, { tags: [] });
  const target = await scratch(t);
  const { bytes } = await surveyFiles(files, signal);
  t.has(await restoreVolume(target, part, { restic, signal }), { bytes, entries: 7 });
  t.has(await fillVolume(target, { archive: readVolume(restic, part) }, signal), { bytes });
}
