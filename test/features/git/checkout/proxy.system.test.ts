/** The real git behind real proxies, for a GitRepository and for a gitRepo volume. */

import { spawn } from 'node:child_process';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { createServer as createTls } from 'node:https';
import t from 'tap';
import { setUpGitRepo } from '../../../../agents/node/pods/volumes/git-repo.ts';
import { runInSandbox } from '../../../../src/extension/sandbox.ts';
import { git } from '../../../../src/features/git/checkout/git.ts';
import { probeProxy } from '../../../../src/lib/outbound/probe-proxy.ts';
import { createAuthority, issueForServer } from '../../../../src/lib/x509.ts';
import {
  BLOCKED,
  behindCompanyProxy,
  failureText,
  OUTSIDE,
  PROXY_PASSWORD,
} from '../../../support/company-proxy.ts';
import { scratch } from '../../../support/data-dir.ts';
import { CLOSED_PORT, freePort } from '../../../support/free-port.ts';
import { startProxy, trustOnMachine, useProxy } from '../../../support/outbound.ts';
import { until } from '../../../support/until.ts';
import { listen, serveHttp } from '../support/servers.ts';
import { secretData } from '../support/test-repository.ts';
import { MAIN, served, signal } from './support.ts';

t.setTimeout(0);

const resolve = (url: string, access?: Readonly<Record<string, string>>) =>
  git.resolve({ url, access, ref: MAIN }, signal);
const outside = (url: string, host = OUTSIDE) => url.replace('127.0.0.1', host);
const clone = (repository: string, path: string) =>
  setUpGitRepo({ repository, directory: '.' }, path, { fsGroup: undefined, signal });

t.test('git behind Squid: it downloads, and its failures name the hop', async (t) => {
  const { repository, commit, server, checkOut } = await served(t, { a: '1' });
  const secure = await serveHttp(t, repository, { password: 'word', name: OUTSIDE });
  const { access = {} } = secure;
  const proxy = await behindCompanyProxy(t, atob(access['ca.crt'] ?? ''));
  const url = outside(secure.url);
  t.match(await checkOut({ url, access }), { commit }, "the Secret's CA adds to the machine's");
  t.equal(await resolve(outside(server.url)), commit, 'over plain HTTP');
  t.equal(await resolve(server.url), commit, 'on loopback');
  t.notMatch(proxy.accessLog().join(), '127.0.0.1');

  const volumes = await scratch(t);
  const withLogin = url.replace('//', '//ada:word@');
  t.equal(await clone(withLogin, `${volumes}/a`), undefined);
  t.equal(await readFile(`${volumes}/a/a`, 'utf8'), '1');
  const forbidden = `the proxy ${proxy.name}, on the way to ${BLOCKED}:\\d+, answered 403 Forbidden`;
  t.match(await clone(outside(secure.url, BLOCKED), `${volumes}/b`), new RegExp(forbidden));

  const failure = (at: string, secret?: typeof access) => failureText(t, resolve(at, secret));
  const wrong = { ...access, ...secretData({ password: 'wrong' }) };
  t.match(await failure(url, wrong), /^AccessDenied/, "the server's refusal stays one");
  for (const at of [secure.url, server.url]) {
    t.match(await failure(outside(at, BLOCKED)), new RegExp(`^Unreachable: ${forbidden}`), at);
  }
  const down = await failure(`https://${OUTSIDE}:${CLOSED_PORT}/shop`);
  t.match(down, /^Unreachable: the proxy .* answered 503 .*ERR_CONNECT_FAIL/);
  const ssh = secretData({
    identity: await readFile(await repository.sshKey('user')),
    known_hosts: '#',
  });
  useProxy(t, { httpsProxy: proxy.url, noProxy: '' });
  t.notMatch(await failure(`ssh://git@127.0.0.1:${CLOSED_PORT}/shop`, ssh), 'proxy');
  // No name server is asked for a name with an empty label.
  t.match(
    await failure('git@outside..test:shop', ssh),
    /^Unreachable.*SSH does not go through the proxy/,
  );

  useProxy(t, proxy.url.replace('shop:', 'shop:x'));
  t.match(await failure(url), /^Unreachable: the proxy .* answered 407 /);
  useProxy(t, proxy.url);
  await writeFile(proxy.trustPath, (await createAuthority()).certificatePem);
  t.match(await failure(url, access), /^ServerUntrusted.*if the proxy .* inspects TLS/);
  await proxy.stop();
  t.match(
    await failure(url),
    new RegExp(`^Unreachable: the proxy ${proxy.name}.* cannot be reached`),
  );
});

t.test('git: it works through proxies with TLS and with SOCKS5', async (t) => {
  const { repository, commit } = await served(t, {});
  const { url, access } = await serveHttp(t, repository, { password: 'word', name: OUTSIDE });
  const authority = await createAuthority();
  const own = await issueForServer(authority, { commonName: 'proxy', names: ['127.0.0.1'] }, {});
  const server = createTls({ cert: own.certificatePem, key: own.keyPem });
  trustOnMachine(t, authority.certificatePem);
  useProxy(t, (await startProxy(t, { password: 'pr0xy', server })).url);
  t.equal(await resolve(outside(url), access), commit);

  // 0.0.0.0 leads to this machine, and unlike 127.0.0.1 it is proxied.
  const plain = (await serveHttp(t, repository)).url.replace('127.0.0.1', '0.0.0.0');
  const port = await freePort();
  const socks = spawn(
    'microsocks',
    ['-i', '127.0.0.1', '-p', `${port}`, '-u', 'shop', '-P', 'pr0xy'],
    { stdio: 'ignore' },
  );
  t.teardown(() => void socks.kill('SIGKILL'));
  const address = `socks5://shop:pr0xy@127.0.0.1:${port}`;
  await until(
    () =>
      probeProxy(new URL(address), signal).then(
        () => true,
        () => false,
      ),
    'microsocks listens',
  );
  useProxy(t, address);
  t.equal(await resolve(plain), commit);
  const refusing = address.replace('shop', 'other');
  useProxy(t, refusing);
  t.match(await failureText(t, resolve(plain)), /^Unreachable: the proxy /);
  // curl has no entries with a port.
  useProxy(t, { httpProxy: refusing, noProxy: new URL(plain).host });
  t.equal(await resolve(plain), commit, "NO_PROXY has Go's rules");
});

t.test("sandbox: a program's environment has no password of the proxy", async (t) => {
  useProxy(t, 'http://shop:pr0xy@127.0.0.1:1');
  const run = { command: ['env'], network: {}, deadlineMs: 60_000 };
  const env = String(await runInSandbox(run, signal));
  t.match(env, /^https_proxy=http:/m);
  t.notMatch(env, PROXY_PASSWORD);
});

t.test('git behind a proxy: no credentials follow a redirect to another host', async (t) => {
  useProxy(t, (await startProxy(t)).url);
  const seen: unknown[] = [];
  const other = createServer(({ headers }, response) => {
    seen.push(headers.authorization);
    response.writeHead(401, { 'www-authenticate': 'Basic realm="a"' }).end();
  });
  const location = `http://other.company.test:${await listen(t, other)}`;
  const first = createServer(({ url = '', headers }, response) => {
    const isAsking = url.startsWith('/asks') && !headers.authorization;
    const head = { location: location + url, 'www-authenticate': 'Basic realm="a"' };
    response.writeHead(isAsking ? 401 : 302, head).end();
  });
  const host = `${OUTSIDE}:${await listen(t, first)}`;
  t.match(await failureText(t, resolve(`http://${host}/shop`)), /^RepositoryNotFound.*redirects/);
  t.strictSame(seen, [], 'a GitRepository follows no redirect');
  for (const path of ['shop', 'asks']) {
    t.match(
      await clone(`http://ada:word@${host}/${path}`, `${await scratch(t)}/${path}`),
      /^failed/,
    );
  }
  t.strictSame([...new Set(seen)], [undefined], 'a gitRepo volume follows without them');
});
