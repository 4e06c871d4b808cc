/** A node renews the contexts that were written into users' files. */

import { renameSync, symlinkSync } from 'node:fs';
import { chmod, chown, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { parse } from 'yaml';
import { maybeExtendAuthority } from '../../../src/api/auth/extend-authority.ts';
import { kubeconfigText } from '../../../src/api/auth/kubeconfig.ts';
import {
  createAuthority,
  crossSign,
  issueClient,
  type KeyPair,
} from '../../../src/api/auth/pki.ts';
import { dataPaths } from '../../../src/data-directory/data-dir.ts';
import { changeKubeconfig } from '../../../src/host/kubeconfig/kubeconfig-file.ts';
import {
  mergeForUser,
  mergeIntoFile,
  removeMergedContexts,
} from '../../../src/host/kubeconfig/user-kubeconfig.ts';
import { readWrittenContexts } from '../../../src/host/kubeconfig/written-contexts.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { maybeRenewKubeconfigs } from '../../../src/node/serving/kubeconfig-renewal.ts';
import { testdir } from '../../support/testdir.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const DAY_MS = 86_400_000;
const ADMIN = { name: 'skein-admin', groups: ['system:masters'] };

const in1970 = new VirtualClock(0);
const ended = await createAuthority({ clock: in1970, lifetimeMs: 3650 * DAY_MS });
const authority = { ...ended, certificatePem: await maybeExtendAuthority(ended) };
const textOf = (ca: KeyPair, credentials: KeyPair, server = 'https://lab.example') =>
  kubeconfigText({ server, authorityPem: ca.certificatePem, credentials, userName: 'skein-admin' });
const expiredPair = await issueClient(ended, ADMIN, { clock: in1970 });
const expired = textOf(ended, expiredPair);
const freshPair = await issueClient(authority, ADMIN);
const renewed = parse(textOf(authority, freshPair));
const read = async (path: string) => parse(await readFile(path, 'utf8'));

/** Returns the errors that the node has logged. */
async function renewAfter(dataDir: string, days: number): Promise<string[]> {
  const errors: string[] = [];
  const log = Object.assign(Object.create(silentLogger), {
    warn: ({ error }: { error: string }) => void errors.push(error),
  });
  const clock = new VirtualClock(Date.now() + days * DAY_MS);
  const issue = async () => textOf(authority, freshPair, 'https://other.example');
  const unchanged = { bundle: ended.certificatePem, links: [] };
  const { signal } = new AbortController();
  await maybeRenewKubeconfigs({ clock, log, issue, authority: unchanged, signal }, dataDir);
  return errors;
}

async function homeOfUser(t: Test): Promise<string> {
  const home = await mkdtemp('/tmp/skein-home-');
  t.teardown(() => rm(home, { recursive: true }));
  await chown(home, 4242, 4242);
  Object.assign(process.env, { HOME: home, SUDO_UID: '4242', SUDO_GID: '4242' });
  return home;
}

t.test('kubeconfig renewal: after a month the certificates change, and nothing else', async (t) => {
  const [dataDir, home] = [testdir(t), await homeOfUser(t)];
  const { path } = await mergeForUser(dataDir, expired);
  const [named, temporary] = [`${home}/named`, `${home}/temporary`];
  for (const file of [named, temporary]) await mergeIntoFile(dataDir, file, expired);
  await rm(temporary);
  await renewAfter(dataDir, 29);
  t.strictSame(await read(path), parse(expired));
  t.strictSame(await renewAfter(dataDir, 31), []);
  for (const file of [path, named]) t.strictSame(await read(file), renewed);
  t.has(await stat(path), { uid: 4242, mode: 0o100600 });
  t.equal((await readWrittenContexts(dataDir)).length, 2, 'the temporary file is forgotten');
  await removeMergedContexts(dataDir);
  await t.rejects(stat(path), { code: 'ENOENT' });
  t.strictSame(await read(named), renewed, 'a named file outlives a reset');
});

t.test('kubeconfig renewal: a context that 0.3.0 wrote is renewed at once', async (t) => {
  const dataDir = testdir(t);
  await homeOfUser(t);
  const { path } = await mergeForUser(dataDir, expired);
  const former = (await readWrittenContexts(dataDir)).map(({ writtenAtMs: _, ...rest }) => rest);
  await writeFile(dataPaths(dataDir).mergedContexts, JSON.stringify(former));
  await renewAfter(dataDir, 0);
  t.strictSame(await read(path), renewed);
});

t.test("kubeconfig renewal: a file without the administrator's key gets none", async (t) => {
  const dataDir = testdir(t);
  const path = `${dataDir}/named`;
  await mergeIntoFile(dataDir, path, expired);
  const jane = await issueClient(authority, { name: 'jane', groups: [] });
  const foreign = await issueClient(await createAuthority(), ADMIN);
  const others = [jane, foreign, { ...expiredPair, keyPem: jane.keyPem }];
  for (const text of ['', ...others.map((pair) => textOf(ended, pair))]) {
    await writeFile(path, text);
    t.strictSame(await renewAfter(dataDir, 31), []);
    t.equal(await readFile(path, 'utf8'), text);
  }
  await writeFile(path, 'no kubeconfig');
  t.match(await renewAfter(dataDir, 31), [/named cannot be changed as a kubeconfig/]);
});

t.test(
  'kubeconfig renewal: a context follows its CA to the next one, and to no other',
  async (t) => {
    const [dataDir, home] = [testdir(t), await homeOfUser(t)];
    const { path } = await mergeForUser(dataDir, textOf(authority, freshPair));
    const next = await createAuthority({ commonName: 'next' });
    const text = textOf(next, await issueClient(next, ADMIN));
    const rotate = (links: readonly string[]) =>
      maybeRenewKubeconfigs(
        {
          clock: new VirtualClock(Date.now()),
          log: silentLogger,
          issue: async () => text,
          authority: { bundle: next.certificatePem, links },
          signal: new AbortController().signal,
        },
        dataDir,
      );
    await rotate([await crossSign(await createAuthority(), next.certificatePem)]);
    t.strictSame(await read(path), renewed, 'the machine has joined another cluster');
    await rotate([await crossSign(authority, next.certificatePem)]);
    t.strictSame(await read(path), parse(text));
    await removeMergedContexts(dataDir);
    await t.rejects(stat(`${home}/.kube/config`), { code: 'ENOENT' }, 'a reset still finds it');
  },
);

t.test('kubeconfig renewal: a group keeps its access to the file', async (t) => {
  const [dataDir, home] = [testdir(t), await homeOfUser(t)];
  const { path } = await mergeForUser(dataDir, expired);
  const named = `${home}/named`;
  await mergeIntoFile(dataDir, named, expired);
  for (const file of [path, named]) {
    await chown(file, -1, 4343);
    await chmod(file, 0o640);
  }
  t.strictSame(await renewAfter(dataDir, 31), []);
  for (const file of [path, named]) t.strictSame(await read(file), renewed);
  t.has(await stat(named), { uid: 0, gid: 4343, mode: 0o100640 });
  t.has(await stat(path), { gid: 4242, mode: 0o100600 }, 'no other group gets that access');
});

t.test('kubeconfig renewal: the new key goes only to the file that had the old', async (t) => {
  const root = testdir(t, { first: { config: expired }, second: { config: 'other' } });
  await changeKubeconfig(`${root}/first/config`, () => {
    renameSync(`${root}/first`, `${root}/moved`);
    symlinkSync('second', `${root}/first`);
    return { text: 'renewed' };
  });
  t.equal(await readFile(`${root}/second/config`, 'utf8'), 'other');
  t.equal(await readFile(`${root}/moved/config`, 'utf8'), 'renewed');
});
