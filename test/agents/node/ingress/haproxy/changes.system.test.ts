/** A HAProxy through changes and failures. */

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { Agent, createServer, get as httpGet, type ServerResponse } from 'node:http';
import { createServer as createSecureServer } from 'node:https';
import { createServer as createTcpServer } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import t from 'tap';
import type { Certificate, Target } from '../../../../../agents/common/routing/model.ts';
import { loadPem } from '../../../../../agents/node/ingress/haproxy/commands.ts';
import { ADMIN_SOCKET, RULES } from '../../../../../agents/node/ingress/haproxy/names.ts';
import { GRACE_MS } from '../../../../../agents/node/ingress/haproxy/render.ts';
import { RuntimeApi } from '../../../../../agents/node/ingress/haproxy/runtime-api.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { ask, connect } from '../../../../e2e/ingress/clients.ts';
import { enterNamespaces } from '../../../../support/unshared.ts';
import { clientCertificateCases } from './client-certificate-cases.ts';
import { externalNameCases } from './external-name-cases.ts';
import {
  AUTHORITY,
  certificateFor,
  certificateOf,
  createProxy,
  echoAs,
  keyPairFor,
  listen,
  startEcho,
} from './harness.ts';
import { hostTo, httpAt, LOOPBACK, ruleTo, stateOf, targetAt, tcpAt, tlsAt } from './models.ts';

enterNamespaces(import.meta.filename);
t.setTimeout(180_000);

const [HTTP, HTTPS, OTHER] = [28000, 28001, 28002];
const [portA, portB] = [await startEcho(t, 'a'), await startEcho(t, 'b')];
const [a, b] = [targetAt(portA), targetAt(portB)];
const at = (...ports: number[]) => ({
  endpointsOf: () => ports.map((port) => ({ ip: LOOPBACK, port })),
});
const https = (name: string, ...certificates: Certificate[]) =>
  ({ name, mode: 'https', certificates }) as const;
const scripted = (name: string, target: Target) => ({
  name,
  rules: [ruleTo(target, { type: 'regex', value: '^/' })],
});

async function backendOf(host: string): Promise<string | number> {
  const { echo, status } = await ask(LOOPBACK, `http://${host}:${HTTP}/`);
  return echo?.backend ?? status;
}

async function commonNameOf(host: string): Promise<unknown> {
  return (await ask(LOOPBACK, `https://${host}:${HTTPS}/`)).certificate?.subject.CN;
}

/** A certificate that Node cannot make. */
function rsaCertificate(name: string, bits: number): Certificate {
  const args = `req -x509 -newkey rsa:${bits} -nodes -keyout - -subj /CN=${name}`.split(' ');
  const pem = execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' });
  const [keyPem = '', certificatePem = ''] = pem.split(/(?=-----BEGIN CERT)/);
  return certificateOf({ certificatePem, keyPem }, [name]);
}

/** Sends requests over kept and new connections; `stop` resolves with the distinct outcomes. */
function startLoad(host: string): { stop(): Promise<string[]> } {
  const outcomes = new Set<string>();
  const agent = new Agent({ keepAlive: true });
  const kept = async () => {
    const [response] = await once(
      httpGet({ host: LOOPBACK, port: HTTP, agent, headers: { host } }),
      'response',
    );
    await text(response);
    return response.statusCode;
  };
  const secure = async () => {
    const call = {
      protocol: 'h2',
      method: 'POST',
      body: 'x',
      ca: AUTHORITY.certificatePem,
    } as const;
    return (await ask(LOOPBACK, `https://${host}:${HTTPS}/`, call)).status;
  };
  let isStopped = false;
  const clients = [kept, kept, kept, secure].map(async (send) => {
    while (!isStopped) {
      outcomes.add(String(await send().catch((error) => error)));
      // Handshakes without a pause would starve the syncs, which share this process.
      if (send === secure) await delay(10);
    }
  });
  return {
    async stop() {
      isStopped = true;
      await Promise.all(clients);
      agent.destroy();
      return [...outcomes];
    },
  };
}

t.test(
  'haproxy: routes, endpoints, certificates and ports change without a failed request',
  async (t) => {
    const { proxy, reloads } = await createProxy(t);
    const stateAt = async (round: number, more: ReturnType<typeof tcpAt>[] = []) => {
      const target = targetAt(1, { service: `web-${round}` });
      const name = ['x.shop.test', '*.shop.test', '.test'][round % 3] ?? '';
      const hosts = [(round % 2 === 0 ? hostTo : scripted)(name, target)];
      const names = [https(name, await certificateFor(`round-${round}`, 'x.shop.test'))];
      return stateOf([httpAt(HTTP, hosts), tlsAt(HTTPS, names, hosts), ...more], at(portA));
    };
    await proxy.sync(await stateAt(0));
    const before = await reloads();
    const load = startLoad('x.shop.test');
    for (let round = 1; round <= 12; round++) {
      const state = await stateAt(round);
      await proxy.sync(state);
      t.same(
        [await backendOf('x.shop.test'), await commonNameOf('x.shop.test')],
        ['a', `round-${round}`],
      );
      for (const [port, name] of [
        [portB, 'b'],
        [portA, 'a'],
      ] as const) {
        await proxy.sync({ ...state, ...at(port) });
        t.equal(await backendOf('x.shop.test'), name);
      }
    }
    t.equal(await reloads(), before, 'none of that was a reload');
    for (let round = 0; round < 3; round++) {
      await proxy.sync(await stateAt(round, [tcpAt(OTHER + round, [a])]));
    }
    t.equal(await reloads(), before + 3);
    t.same(await load.stop(), ['200']);
  },
);

t.test('haproxy: new CAs need no reload; more backends than spares need one', async (t) => {
  const { proxy, reloads } = await createProxy(t);
  const { certificatePem: cert, keyPem: key } = await keyPairFor('inner.test');
  const port = await listen(t, createSecureServer({ cert, key }, echoAs('secure')));
  await proxy.sync(stateOf([httpAt(HTTP, [])]));
  const before = await reloads();
  const tls = { serverName: 'inner.test', authorities: { pem: AUTHORITY.certificatePem } };
  await proxy.sync(stateOf([httpAt(HTTP, [hostTo('', targetAt(port, { tls }))])]));
  t.same([await backendOf('any'), await reloads()], ['secure', before]);
  const bundle = { ...tls, authorities: { pem: `${AUTHORITY.certificatePem}\n`.repeat(100) } };
  await proxy.sync(stateOf([httpAt(HTTP, [hostTo('', targetAt(port, { tls: bundle }))])]));
  t.same(
    [await backendOf('any'), await reloads()],
    ['secure', before + 1],
    'too long for a command',
  );

  const many = Array.from({ length: 700 }, (_, n) =>
    hostTo(`h${n}.test`, targetAt(portB, { service: `s${n}` })),
  );
  await proxy.sync(stateOf([httpAt(HTTP, many)]));
  await proxy.sync(stateOf([httpAt(HTTP, [...many, hostTo('last.test', a)])]));
  const answers = await Promise.all(['h0.test', 'h699.test', 'last.test', 'any'].map(backendOf));
  t.same([answers, await reloads()], [['b', 'b', 'a', 404], before + 2]);
});

t.test(
  'haproxy: spares are renewed by a burst or while it is quiet, not by one change',
  async (t) => {
    let skippedMs = 0;
    const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
    const { proxy, reloads, accessLog } = await createProxy(t, clock);
    const withBackends = (length: number) =>
      stateOf([
        httpAt(
          HTTP,
          Array.from({ length }, (_, n) =>
            hostTo(`h${n}.test`, targetAt(portB, { service: `s${n}` })),
          ),
        ),
      ]);
    const reloadsBy = async (state: ReturnType<typeof stateOf>) => {
      const before = await reloads();
      await proxy.sync(state);
      return (await reloads()) - before;
    };
    await proxy.sync(withBackends(0));
    t.equal(await reloadsBy(withBackends(55)), 0);
    const few = withBackends(60);
    t.equal(await reloadsBy(few), 0, '4 of 64 are left');
    skippedMs += 10_000;
    t.same([await reloadsBy(few), await reloadsBy(few)], [1, 0]);
    t.equal(await reloadsBy(withBackends(120)), 1, 'a burst that would leave 4');
    t.equal(await backendOf('h119.test'), 'b');
    const log = await waitUntil('the log', async () => {
      const lines = await readFile(accessLog, 'utf8');
      return lines.includes('h119') && lines;
    });
    t.match(log, /^\{.*\}\n$/, 'the notices of reloads are not in the access log');
  },
);

t.test('haproxy: the access log loses none of 400 lines while its reader waits', async (t) => {
  const { proxy, accessLog } = await createProxy(t);
  await proxy.sync(stateOf([httpAt(HTTP, [hostTo('', a)])]));
  const reader = await waitUntil('the reader', async () => {
    return Number(await runCommand('pgrep', ['--newest', '--full', '^busybox dd']));
  });
  process.kill(reader, 'SIGSTOP');
  for (let sent = 0; sent < 400; sent++) await backendOf('any');
  process.kill(reader, 'SIGCONT');
  await waitUntil('every line', async () => {
    return (await readFile(accessLog, 'utf8')).match(/\n/g)?.length === 400;
  });
  t.match(await proxy.metrics(), /^skein_ingress_dropped_log_lines_total 0$/m);
});

t.test('haproxy: a removed endpoint finishes its requests, and is cleaned up later', async (t) => {
  let skippedMs = 0;
  const clock = { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + skippedMs };
  const { proxy, daemon } = await createProxy(t, clock);
  const server = createServer();
  await proxy.sync(stateOf([httpAt(HTTP, [scripted('', a)])], at(await listen(t, server))));
  const answer = ask(LOOPBACK, `http://any:${HTTP}/`);
  const [, response] = (await once(server, 'request')) as [unknown, ServerResponse];
  await proxy.sync(stateOf([httpAt(HTTP, [hostTo('', a)])]));
  t.equal(await backendOf('any'), 'a');
  response.end('finished');
  t.equal((await answer).text, 'finished');

  const last = stateOf([httpAt(HTTP, [hostTo('', b)])]);
  await proxy.sync(last);
  using api = await RuntimeApi.open(join(daemon.directory, ADMIN_SOCKET));
  const remains = async () => [
    (await api.ask('show servers state')).match(/ 127\.0\.0\.1 /g)?.length,
    (await readdir(join(daemon.directory, RULES))).length,
  ];
  t.same(await remains(), [3, 1]);
  await waitUntil('one server and no rules file', async () => {
    skippedMs += GRACE_MS;
    await proxy.sync(last);
    return `${await remains()}` === '1,0';
  });
  t.equal(await backendOf('any'), 'b');
});

t.test('haproxy: a dead endpoint fails no request, is marked down, and returns', async (t) => {
  const { proxy } = await createProxy(t);
  const dead = 9;
  const state = stateOf([httpAt(HTTP, [hostTo('', a)])], at(portA));
  await proxy.sync(state);
  // Nothing answers on this cable, as on that of a dead host.
  execFileSync('ip', ['-batch', '-'], {
    input:
      'link add near type veth peer name far\naddr add 192.0.2.1/24 dev near\nlink set near up\nlink set far up\n',
  });
  const endpoints = [...at(portA, dead).endpointsOf(), { ip: '192.0.2.2', port: 80 }];
  await proxy.sync({ ...state, endpointsOf: () => endpoints });
  const post = async () =>
    (await ask(LOOPBACK, `http://any:${HTTP}/`, { method: 'POST', body: 'x' })).status;
  t.same(new Set(await Promise.all(Array.from({ length: 12 }, post))), new Set([200]));
  await waitUntil('one endpoint up', async () => /endpoints_up\S+ 1\n/.test(await proxy.metrics()));
  await listen(t, createServer(echoAs('revived')), dead);
  await waitUntil('its answer', async () => (await backendOf('any')) === 'revived');
});

t.test('haproxy: a new process adopts it; a killed one restarts from the last state', async (t) => {
  const { proxy, daemon, successor, reloads, accessLog } = await createProxy(t);
  const stateWith = async (target: Target, name: string) => {
    const hosts = [hostTo('plain.test', target), scripted('script.test', target)];
    const names = [https('plain.test', await certificateFor(name, 'plain.test'))];
    return stateOf([httpAt(HTTP, hosts), tlsAt(HTTPS, names, hosts)]);
  };
  const served = async () => [
    await backendOf('plain.test'),
    await backendOf('script.test'),
    await commonNameOf('plain.test'),
  ];
  await proxy.sync(await stateWith(a, 'first'));
  const [pid, before] = [daemon.pid(), await reloads()];
  const open = await connect(LOOPBACK, `http://plain.test:${HTTP}`);

  // The first process ends while it loads a certificate.
  using api = await RuntimeApi.open(join(daemon.directory, ADMIN_SOCKET));
  await api.run(loadPem('cert', 'other.pem', (await certificateFor('other')).pem).slice(0, -1));
  const next = successor();
  t.ok(next.isRunning);
  await next.sync(await stateWith(b, 'second'));
  t.same([await served(), daemon.pid(), await reloads()], [['b', 'b', 'second'], pid, before]);
  open.write('GET / HTTP/1.0\r\nHost: plain.test\r\n\r\n');
  t.match(await text(open), /"backend":"b"/, 'a connection from before lives on');

  const children = (master: number) => readFile(`/proc/${master}/task/${master}/children`, 'utf8');
  for (const victim of ['master', 'worker']) {
    const master = daemon.pid() ?? Number.NaN;
    process.kill(victim === 'master' ? master : Number(await children(master)), 'SIGKILL');
    const isNew = () => ![master, undefined].includes(daemon.pid());
    t.same(
      await waitUntil('a new HAProxy', async () => isNew() && served()),
      ['b', 'b', 'second'],
      victim,
    );
  }
  await next.sync(await stateWith(a, 'third'));
  t.same(await served(), ['a', 'a', 'third']);
  await backendOf('logged.test');
  await waitUntil('the log', async () =>
    (await readFile(accessLog, 'utf8')).includes('logged.test'),
  );

  const [key = ''] = await readdir(join(daemon.directory, 'certificates'));
  t.equal((await stat(join(daemon.directory, 'certificates', key))).mode & 0o777, 0o600);
  await next.remove();
  t.same([next.isRunning, existsSync(daemon.directory)], [false, false]);
  await t.rejects(backendOf('plain.test'), { code: 'ECONNREFUSED' });
});

t.test('haproxy: an unfit certificate and a taken port take down only themselves', async (t) => {
  const { proxy } = await createProxy(t);
  const squatter = createTcpServer();
  await listen(t, squatter, OTHER);
  const [good, other] = [await keyPairFor('good.test'), await keyPairFor('other.test')];
  const names = [
    https('weak.test', rsaCertificate('weak.test', 512)),
    https('odd.test', certificateOf({ ...good, keyPem: other.keyPem }, ['odd.test'])),
    https('good.test', certificateOf(good, ['good.test'])),
  ];
  const state = stateOf([tlsAt(HTTPS, names, [hostTo('', a)]), httpAt(OTHER, [])]);
  const { ports, refused } = await proxy.sync(state);
  t.same(ports, [HTTPS]);
  t.same(
    refused.map(({ source }) => source),
    ['Service/kube-system/skein-ingress', 'Secret/shop/weak.test', 'Secret/shop/odd.test'],
  );
  t.same((await proxy.sync(state)).refused, refused, 'they are reported each time');
  t.equal(await commonNameOf('good.test'), 'good.test');
  t.match(await commonNameOf('weak.test'), /default certificate/);
  await once(squatter.close(), 'close');
  t.same((await proxy.sync(state)).ports, [HTTPS, OTHER]);
});

t.test("haproxy: a name's own certificate beats a wildcard's, and that the default", async (t) => {
  const { proxy, reloads } = await createProxy(t);
  const sync = (...names: ReturnType<typeof https>[]) =>
    proxy.sync(stateOf([tlsAt(HTTPS, names, [])]));
  const served = () => Promise.all(['own.shop.test', 'x.shop.test', 'else.test'].map(commonNameOf));
  const wildcard = https('*.shop.test', await certificateFor('*.shop.test'));
  await sync(wildcard);
  const before = await reloads();
  await sync(
    wildcard,
    https('own.shop.test', rsaCertificate('own.shop.test', 2048)),
    https('', await certificateFor('any')),
  );
  t.same(await served(), ['own.shop.test', '*.shop.test', 'any']);
  await sync(wildcard);
  t.same(await served(), ['*.shop.test', '*.shop.test', 'Skein ingress default certificate']);
  t.equal(await reloads(), before);
});

t.test('haproxy: a configuration that fails does not replace the last good one', async (t) => {
  const { proxy, daemon } = await createProxy(t);
  await proxy.sync(stateOf([httpAt(HTTP, [hostTo('', a)])]));
  const config = () => readFile(join(daemon.directory, 'haproxy.cfg'), 'utf8');
  const good = await config();
  const toB = httpAt(HTTP, [hostTo('', b)]);
  await t.rejects(
    proxy.sync(stateOf([toB, httpAt(HTTP, [])])),
    /same name/,
    'refused by the check',
  );
  await t.rejects(
    proxy.sync(stateOf([toB], { addresses: [LOOPBACK, 'fe80::1'] })),
    /did not reload/,
  );
  t.same([await backendOf('any'), await config()], ['a', good]);
  await proxy.sync(stateOf([toB]));
  t.equal(await backendOf('any'), 'b');
});

externalNameCases(t);
clientCertificateCases(t);
