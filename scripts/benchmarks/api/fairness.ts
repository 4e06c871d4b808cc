/**
 * API Priority and Fairness: the latency of an ordinary user while another one, in the same
 * priority level, floods the API and ignores Retry-After. Run as a program, this file is the flood.
 */

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { ApiClient } from '../../../src/lab/chaos/api-client.ts';
import { type LoadResult, runLoad } from '../common/http-load.ts';
import { startBenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import { median, type Row } from '../common/report.ts';

/**
 * The connections of the flooding user, each with one request in flight. Together that is more
 * requests than the server's queues for that user can hold.
 */
const CONNECTIONS = 500;
const PER_SECOND = 200;
const GETS_PER_ROUND = 1000;
const RISE_MS_MAX = 60_000;
/** The wait before a measurement, so that the server is done with opened or closed connections. */
const SETTLE_MS = 2_000;
const BINDINGS = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings';
const READERS = {
  metadata: { name: 'bench-readers' },
  roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'view' },
  subjects: ['calm', 'flood'].map((name) => ({
    apiGroup: 'rbac.authorization.k8s.io',
    kind: 'User',
    name,
  })),
};
const OBJECT = '/api/v1/namespaces/default/configmaps/kube-root-ca.crt';
const get = (user: string) => () => ({ method: 'GET', path: OBJECT, user });

type Round = {
  readonly idle: LoadResult;
  readonly flooded: LoadResult;
  readonly retryAfter: string;
  /** Requests of the flood, per second. */
  readonly served: number;
  readonly rejected: number;
};

/** Measures on a lab of one node: seven rounds without and with the flood, or three if `quick`. */
export async function benchFairness(quick: boolean): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const lab = cleanup.adopt(await startBenchLab('benchfair', 1), (one) => one.end());
  const client = cleanup.adopt(await ApiClient.fromKubeconfig(lab.kubeconfig), (one) =>
    one.close(),
  );
  await client.json('node1', BINDINGS, { method: 'POST', body: READERS });
  // Warm up first. Cold code would raise the idle latency, and make the ratio look better.
  await runLoad(lab.target(0), { connections: 4, count: 20_000 }, get('calm'));
  const rounds: Round[] = [];
  while (rounds.length < (quick ? 3 : 7)) rounds.push(await measureRound(lab.target(0), client));
  return rowsOf(rounds);
}

async function measureRound(target: LoadTarget, client: ApiClient): Promise<Round> {
  const options = { connections: 4, count: GETS_PER_ROUND, perSecond: PER_SECOND };
  await sleep(SETTLE_MS);
  const idle = await runLoad(target, options, get('calm'));
  // A process of its own, so that reading its responses does not delay the measured client.
  const flood = fork(import.meta.filename);
  const exited = once(flood, 'exit');
  try {
    flood.send(target);
    await Promise.race([once(flood, 'message'), exited]);
    const retryAfter = await waitForRejection(client);
    await sleep(SETTLE_MS);
    const before = await countRequests(client);
    const flooded = await runLoad(target, options, get('calm'));
    const after = await countRequests(client);
    if (flood.exitCode !== null) throw new Error('the flood ended before the measurement');
    const served = (after.dispatched - before.dispatched - flooded.requests) / flooded.seconds;
    const rejected = (after.rejected - before.rejected) / flooded.seconds;
    return { idle, flooded, retryAfter, served, rejected };
  } finally {
    flood.kill();
    await exited;
  }
}

/** Asks as the flooding user until a 429 comes; returns its Retry-After. */
async function waitForRejection(client: ApiClient): Promise<string> {
  const deadlineMs = performance.now() + RISE_MS_MAX;
  const asFlood = { headers: { 'impersonate-user': 'flood' } };
  while (performance.now() < deadlineMs) {
    const { code, headers } = await client.call('node1', OBJECT, asFlood);
    if (code === 429) return headers['retry-after'] ?? 'missing';
  }
  throw new Error(`the flooding user got no 429 in ${RISE_MS_MAX / 1000} s`);
}

async function countRequests(client: ApiClient) {
  const lines = (await client.call('node1', '/metrics')).text.split('\n');
  const sum = (name: string) =>
    lines
      .filter((line) => line.startsWith(`apiserver_flowcontrol_${name}_requests_total`))
      .reduce((total, line) => total + Number(line.split(' ').at(-1)), 0);
  return { dispatched: sum('dispatched'), rejected: sum('rejected') };
}

function rowsOf(rounds: readonly Round[]): Row[] {
  const medianOf = (of: (round: Round) => number) => median(rounds.map(of));
  const p99 = (state: 'idle' | 'flooded') => medianOf((round) => round[state].p99Ms);
  const latency = (state: 'idle' | 'flooded') =>
    `p50 ${medianOf((round) => round[state].p50Ms).toFixed(2)} ms, p99 ${p99(state).toFixed(2)} ms`;
  const refused = rounds
    .flatMap(({ flooded }) => Object.values(flooded.refused))
    .reduce((a, b) => a + b, 0);
  const rate = (name: 'served' | 'rejected') => medianOf((round) => round[name]).toFixed(0);
  return [
    {
      what: `a user floods by ${CONNECTIONS} connections`,
      measured: `${rate('served')} gets and ${rate('rejected')} times 429 a second; Retry-After ${rounds[0]?.retryAfter}`,
      goal: '429 with Retry-After',
    },
    {
      what: `${PER_SECOND} gets a second of another user, median of ${rounds.length} rounds`,
      measured: `${latency('flooded')}, ${refused} refused`,
      peer: `without the flood: ${latency('idle')}`,
      goal: '',
    },
    {
      what: 'its p99, as a ratio to idle',
      measured: (p99('flooded') / p99('idle')).toFixed(2),
      goal: '2',
    },
  ];
}

if (import.meta.main) {
  process.once('disconnect', () => process.exit());
  const [target] = (await once(process, 'message')) as [LoadTarget];
  // Hundreds of TLS handshakes at once exceed their deadline on a busy machine.
  const batch = { connections: 20, count: Number.POSITIVE_INFINITY };
  for (let open = 0; open < CONNECTIONS; open += batch.connections) {
    const connected = Promise.withResolvers<void>();
    void runLoad(target, batch, (index) => {
      if (index === 0) connected.resolve();
      return get('flood')();
    });
    await connected.promise;
  }
  process.send?.('connected');
}
