/** The real git against `git http-backend` and sshd. */

import { randomBytes } from 'node:crypto';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { createServer as createHttp } from 'node:http';
import { createServer } from 'node:net';
import t from 'tap';
import { git } from '../../../../src/features/git/checkout/git.ts';
import { CLOSED_PORT } from '../../../support/free-port.ts';
import { listen, serveHttp, serveSsh } from '../support/servers.ts';
import { secretData } from '../support/test-repository.ts';
import { fails, MAIN, served, signal } from './support.ts';

t.setTimeout(0);

t.test('git download: a poll is small, and the next commit costs only its changes', async (t) => {
  const large = randomBytes(300_000);
  const { repository, server, commit, cacheFile, checkOut } = await served(t, { large, a: '1' });
  const pulls = Array.from({ length: 200 }, (_, n) => `create refs/pull/${n}/head ${commit}\n`);
  await repository.pipe(pulls.join(''), 'update-ref', '--stdin');
  await repository.git('branch', 'a/refs/heads/main', await repository.commit({}));
  await repository.git('reset', '--hard', commit);
  const remote = { url: server.url, ref: MAIN };
  t.equal(await git.resolve(remote, signal), commit);
  t.equal(server.served.requests, 2);
  t.ok(server.served.bytes < 500, `${server.served.bytes} bytes`);

  await checkOut();
  t.equal((await stat(cacheFile)).mode & 0o777, 0o600);
  const next = await repository.commit({ a: '2' }, 'Raise \u001b[31mit\n\nWhy');
  server.served.bytes = 0;
  const { tree, ...facts } = await checkOut();
  t.same(facts, { tip: next, commit: next, subject: 'Raise [31mit' });
  t.ok(server.served.bytes < 2000, `${server.served.bytes} bytes`);
  t.ok((await tree.read('large')).equals(large));

  server.isDown = true;
  const kept = await git.checkOut({ remote, tip: next, cacheFile }, signal);
  t.equal(String(await kept.tree.read('a')), '2', 'the kept commit needs no server');
});

t.test('git download: a damaged cache and a rewritten history are overcome', async (t) => {
  const { repository, cacheFile, checkOut } = await served(t, { a: '1' });
  const damage = async () => writeFile(cacheFile, (await readFile(cacheFile)).subarray(0, -30));
  const text = async () => String(await (await checkOut()).tree.read('a'));
  await checkOut();
  await damage();
  t.equal(await text(), '1');
  await damage();
  await repository.commit({ a: '2' });
  t.equal(await text(), '2');
  await repository.commit({ a: '3' }, 'Again', '--amend');
  await repository.git('reflog', 'expire', '--expire=now', '--all');
  await repository.git('prune');
  t.equal(await text(), '3');
});

t.test('git download: tags, also with SHA-256, and refs that are missing', async (t) => {
  const { repository, commit, checkOut } = await served(t, { a: '1' }, '--object-format=sha256');
  await repository.git('tag', '--annotate', '--message=First', 'v1');
  await repository.git('tag', 'tree', 'HEAD^{tree}');
  await repository.commit({ a: '2' });
  const tip = await repository.git('rev-parse', 'v1');
  t.match(await checkOut({ ref: { kind: 'tag', name: 'v1' } }), { tip, commit });
  for (const name of ['main', 'tree'])
    await t.rejects(checkOut({ ref: { kind: 'tag', name } }), fails('RefNotFound'), name);
});

t.test('git download: HTTPS checks the server, and sends the credentials', async (t) => {
  const { repository, commit, checkOut } = await served(t, {});
  const resolve = (url: string, access?: Readonly<Record<string, string>>) =>
    git.resolve({ url, access, ref: MAIN }, signal);
  const { url, access } = await serveHttp(t, repository, { password: 'p"a ss#;\\ä' });
  t.match(await checkOut({ url, access }), { commit });
  await t.rejects(resolve(url), fails('ServerUntrusted'));
  const wrong = { ...access, ...secretData({ password: 'wrong' }) };
  await t.rejects(resolve(url, wrong), fails('AccessDenied'));
  await t.rejects(resolve(`${url}s`, access), fails('RepositoryNotFound'));
  const garbled = { ...access, ...secretData({ 'tls.crt': 'no', 'tls.key': 'no' }) };
  await t.rejects(resolve(url, garbled), fails('InvalidSecret'));
  for (const options of [{ bearerToken: 'a.b-c=' }, { isMutual: true }]) {
    const other = await serveHttp(t, repository, options);
    t.equal(await resolve(other.url, other.access), commit);
  }
});

t.test('git download: SSH checks the host key, and sends the key', async (t) => {
  const { repository, commit, checkOut } = await served(t, {});
  const { url, access } = await serveSsh(t, repository);
  t.match(await checkOut({ url, access }), { commit });
  const other = await repository.sshKey('other');
  const host = `[127.0.0.1]:${new URL(url).port}`;
  for (const [texts, expected] of [
    [{ known_hosts: `${host} ${await readFile(`${other}.pub`)}` }, fails('ServerUntrusted')],
    [{ known_hosts: '# none' }, fails('ServerUntrusted')],
    [{ identity: await readFile(other) }, fails('AccessDenied')],
    [{ identity: '-----BEGIN PRIVATE KEY-----' }, fails('InvalidSecret')],
    [{ identity: await readFile(await repository.sshKey('locked', 'phrase')) }, /passphrase/],
  ] as const)
    await t.rejects(checkOut({ url, access: { ...access, ...secretData(texts) } }), expected);
  await t.rejects(checkOut({ url: `${url}s`, access }), fails('RepositoryNotFound'));
});

t.test('git download: servers that are down, hang, redirect or are none of git', async (t) => {
  const { server, checkOut } = await served(t, {});
  const at = (port: number, path = 'shop') => `http://127.0.0.1:${port}/${path}`;
  const down = { ...fails('Unreachable'), retryable: true, problem: /connect to server$/ };
  await t.rejects(checkOut({ url: at(CLOSED_PORT) }), down);
  const silent = at(await listen(t, createServer()));
  await t.rejects(
    checkOut({ url: silent, limits: { resolveDeadlineMs: 1000 } }),
    fails('Unreachable', /in time/),
  );
  const other = createHttp(({ url = '' }, response) => {
    const location = `${server.url}/info/refs?service=git-upload-pack`;
    const status = Number(url.split('/')[1]);
    response.writeHead(status, { location, 'content-type': 'text/plain' }).end('a private page\n');
  });
  const port = await listen(t, other);
  await t.rejects(checkOut({ url: at(port, '302') }), fails('RepositoryNotFound', /redirects/));
  t.equal(server.served.requests, 0);
  await t.rejects(checkOut({ url: at(port, '200') }), fails('RepositoryNotFound'));
  await t.rejects(
    checkOut({ url: at(port, '500') }),
    fails('Unreachable', /^the server cannot be reached: The requested URL returned error: 500$/),
  );
});

t.test('git download: each size has a limit', async (t) => {
  const files = { random: randomBytes(100_000), zeros: Buffer.alloc(3_000_000), 'a/b': '' };
  const { repository, checkOut } = await served(t, files);
  const tooLarge = { ...fails('TooLarge'), retryable: false };
  for (const limits of [
    { packBytesMax: 50_000 },
    { treeBytesMax: 2_000_000 },
    { treeBytesMax: 3_050_000 },
    { entriesMax: 3 },
  ])
    await t.rejects(checkOut({ limits }), tooLarge, JSON.stringify(limits));
  await t.resolves(checkOut({ limits: { entriesMax: 4, treeBytesMax: 3_100_000 } }));

  // Nine small objects that list a billion folders.
  let tree = await repository.git('mktree');
  for (let depth = 0; depth < 9; depth++) {
    const lines = Array.from({ length: 10 }, (_, name) => `040000 tree ${tree}\t${name}\n`);
    tree = await repository.pipe(lines.join(''), 'mktree');
  }
  await repository.git('update-ref', 'HEAD', await repository.git('commit-tree', '-mMany', tree));
  await t.rejects(checkOut({ limits: { packBytesMax: 1_000_000 } }), tooLarge);
});
