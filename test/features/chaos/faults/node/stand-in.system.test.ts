/** The stand-in with real leases, a process of the test's own as the node, and an API on loopback. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync, readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { createAuthority, issueServing } from '../../../../../src/api/auth/pki.ts';
import type { Lease } from '../../../../../src/faults/lease.ts';
import { entriesOf, readText } from '../../../../../src/faults/lease-files.ts';
import {
  identify,
  isAlive,
  isPaused,
  killProcess,
  type ProcessId,
} from '../../../../../src/faults/signals.ts';
import type { Watch } from '../../../../../src/features/chaos/faults/node/actions.ts';
import { confirm } from '../../../../../src/features/chaos/faults/node/confirm.ts';
import { startNodeFault } from '../../../../../src/features/chaos/faults/node/start.ts';
import { savedCounters } from '../../../../../src/features/chaos/faults/saved-counters.ts';
import { removeFaults } from '../../../../../src/host/end-faults.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { endLease, shortenLease, testLease } from '../../../../faults/support/lease.ts';
import { scratch } from '../../../../support/data-dir.ts';

const authority = await createAuthority();
const serving = await issueServing(authority, { nodeName: 'n1', addresses: [] });
const REPORTED = { metadata: { uid: 'u' }, spec: {}, status: { targets: [{}] } };
/** Logs its pid, a variable and its directory at each start, and ends by itself. */
const DAEMON = `trap 'echo stopped; exit' TERM; echo "$$ $WORD $PWD"
for tick in $(seq 1200); do sleep 0.1; done`;

async function startApi(t: Test) {
  const api = { code: 200, body: REPORTED as object };
  const tls = { cert: serving.certificatePem, key: serving.keyPem };
  const server = createServer(tls, ({ headers, url }, response) => {
    const isKnown = headers.authorization === 'Bearer t' && url?.endsWith('/injections/i');
    response.writeHead(isKnown ? api.code : 401).end(JSON.stringify(api.body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  const servers = [`127.0.0.1:${(server.address() as AddressInfo).port}`];
  const inquiry = {
    servers,
    authorityPem: authority.certificatePem,
    token: 't',
    name: 'i',
    uid: 'u',
  };
  return { api, inquiry };
}

async function start(t: Test) {
  const directory = await scratch(t);
  const log = openSync(`${directory}/log`, 'a');
  const env = { PATH: process.env['PATH'], WORD: 'two=words' };
  spawn('sh', ['-c', DAEMON, directory], { cwd: directory, env, stdio: ['ignore', log, log] });
  const lines = () => readFileSync(`${directory}/log`, 'utf8').split('\n').slice(0, -1);
  const started = (count: number) =>
    waitUntil(`start ${count}`, async () => {
      const line = lines().filter((one) => one.includes(directory))[count - 1];
      return line !== undefined && identify(Number.parseInt(line, 10));
    });
  const first: ProcessId = await started(1);
  // With `outlastsSilence` only the duration would end it, should this process die.
  const lease = await testLease(t, { durationMs: 120_000 });
  t.teardown(async () => {
    await lease.end('Requested');
    for (const line of lines()) await killProcess(await identify(Number.parseInt(line, 10)));
  });
  const { api, inquiry } = await startApi(t);
  const inject = (action: 'kill' | 'pause' | 'restart', watch: Partial<Watch> = {}) =>
    startNodeFault(
      { action, process: 'skein' },
      { inquiry, outlastsSilence: false, isMomentary: false, ...watch },
      {
        lease,
        node: {
          pid: first.pid,
          dataDirectory: directory,
          runtime: { name: 'docker', socketPath: '/nonexistent' },
        },
      },
    );
  return { api, lease, first, directory, lines, started, inject };
}

const endOf = (lease: Lease) =>
  waitUntil('the end of the lease', async () => lease.state().kind === 'ended' && lease.state());
const counted = (lease: Lease, name: string) =>
  waitUntil(name, async () => savedCounters(lease)[name] === 1);
const renewal = (lease: Lease) => {
  shortenLease(lease, 20_000);
  return waitUntil('a renewal by the stand-in', async () => lease.remainingMs() > 20_000);
};
const runsIn = (directory: string) =>
  entriesOf('/proc').some((pid) => readText(`/proc/${pid}/cmdline`).endsWith(`\0${directory}\0`));

t.test('stand-in: only an answer about this very Injection confirms it', async (t) => {
  const { api, inquiry } = await startApi(t);
  const answers = [
    [200, REPORTED, 'reported'],
    [200, { ...REPORTED, status: {} }, 'wanted'],
    [200, { ...REPORTED, spec: { stop: true } }, 'withdrawn'],
    [200, { ...REPORTED, metadata: { uid: 'successor' } }, 'withdrawn'],
    [404, {}, 'withdrawn'],
    [503, {}, 'none'],
  ] as const;
  for (const [code, body, answer] of answers) {
    Object.assign(api, { code, body });
    t.equal(await confirm(inquiry), answer);
  }
  Object.assign(api, { code: 200, body: REPORTED });
  const { certificatePem: authorityPem } = await createAuthority();
  t.equal(await confirm({ ...inquiry, authorityPem }), 'none', 'a server of another cluster');
});

t.test(
  'stand-in: a killed process stays dead until the deletion, and returns as it was',
  async (t) => {
    const { api, lease, first, directory, lines, started, inject } = await start(t);
    await inject('kill');
    await counted(lease, 'processesKilled');
    t.notOk(await isAlive(first));
    await t.resolves(renewal(lease));
    api.code = 404;
    t.match(await endOf(lease), { reason: 'Requested', failures: { length: 0 } });
    const second = await started(2);
    t.same(
      lines(),
      [first, second].map(({ pid }) => `${pid} two=words ${directory}`),
    );
    t.same(savedCounters(lease), { processesKilled: 1 }, 'the evidence outlasts the lease');
  },
);

t.test('stand-in: a pause ends with the lease if no API answers', async (t) => {
  const { api, lease, first, inject } = await start(t);
  api.code = 503;
  await inject('pause');
  await counted(lease, 'processesPaused');
  t.ok(await isPaused(first));
  // Time for two inquiries, either of which could renew it.
  shortenLease(lease, 5000);
  t.match(await endOf(lease), { reason: 'LeaseExpired' });
  t.same([await isAlive(first), await isPaused(first)], [true, false]);
});

t.test('stand-in: a fault that may cost the quorum outlasts the silence', async (t) => {
  const { api, lease, inject } = await start(t);
  api.code = 503;
  await inject('pause', { outlastsSilence: true });
  await counted(lease, 'processesPaused');
  await t.resolves(renewal(lease));
});

t.test('stand-in: a restart lets the process stop in order, and happens once', async (t) => {
  const { lease, lines, started, inject } = await start(t);
  await inject('restart', { isMomentary: true });
  await inject('restart', { isMomentary: true });
  t.match(await endOf(lease), { reason: 'DurationOver' });
  await started(2);
  t.match(lines(), { length: 3, 1: 'stopped' });
  t.same(savedCounters(lease), { processesRestarted: 1 });
});

t.test('stand-in: an Injection that is withdrawn before the strike harms nothing', async (t) => {
  const { api, lease, first, lines, inject } = await start(t);
  api.code = 404;
  await inject('kill');
  await endOf(lease);
  await endLease(lease);
  t.same([await isAlive(first), lines().length], [true, 1]);
});

t.test('stand-in: a reset of the node does not start the killed process', async (t) => {
  const { lease, directory, inject } = await start(t);
  t.ok(runsIn(directory));
  await inject('kill');
  await counted(lease, 'processesKilled');
  await removeFaults(join(lease.directory, '../..'));
  t.notOk(runsIn(directory));
});

t.test('stand-in: the end of a pause does not start what someone else has ended', async (t) => {
  const { lease, first, directory, inject } = await start(t);
  await inject('pause');
  await counted(lease, 'processesPaused');
  await killProcess(first);
  await endLease(lease);
  t.notOk(runsIn(directory));
});
