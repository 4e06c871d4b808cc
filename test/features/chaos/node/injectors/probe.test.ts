import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import t, { type Test } from 'tap';
import type { FaultLease } from '../../../../../src/faults/types.ts';
import type {
  Check,
  ProbeOrder,
  ProbeResults,
} from '../../../../../src/features/chaos/kinds/probes.ts';
import { probeInjector } from '../../../../../src/features/chaos/node/injectors/probe.ts';
import {
  type CheckResult,
  connectAndCheck,
} from '../../../../../src/features/chaos/node/probes/checks.ts';
import { Sampler } from '../../../../../src/features/chaos/node/probes/sampler.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { CLOSED_PORT } from '../../../../support/free-port.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';
import { type ContextParts, injectorContext } from '../support/context.ts';

const HOST = '127.0.0.1';
const SUCCESS = { kind: 'success' } as const;

async function serve(test: Test, listener: RequestListener) {
  const server = createServer(listener).listen(0, HOST);
  await once(server, 'listening');
  test.teardown(() => void server.close().closeAllConnections());
  return { server, port: (server.address() as AddressInfo).port };
}

const get = (url: string, more: object = {}) =>
  ({ type: 'http', url, statusCode: '200-299', ...more }) as const;
const checkAt = (check: Exclude<Check, { type: 'exec' }>, port: number, netnsPath?: string) =>
  connectAndCheck(check, { host: HOST, port, netnsPath }, new AbortController().signal);

function orderOf(check: Check, originMs: number): ProbeOrder {
  return { name: 'test', check, intervalMs: 100, timeoutMs: 400, originMs, orderedAtMs: 0 };
}

/** The first complete second of a probe. */
async function firstSecond(test: Test, check: Check, parts: Partial<ContextParts> = {}) {
  const stop = new AbortController();
  test.teardown(() => stop.abort());
  const context = injectorContext({
    lease: {} as FaultLease,
    targets: [{ id: 'node1', selectorKey: '.' }],
    signal: stop.signal,
    spec: { fault: orderOf(check, Date.now()), addresses: { '.': [HOST] } },
    ...parts,
  });
  await probeInjector.inject(context);
  for (;;) {
    const { seconds } = (await probeInjector.measure(context)).results as ProbeResults;
    if (seconds[0] !== undefined) return seconds[0];
    await delay(50);
  }
}

t.test('probe: sends the request as written to the address of its Service', async (t) => {
  const requests: object[] = [];
  const { port } = await serve(t, async (request, response) => {
    const { method, url, headers } = request;
    requests.push({
      method,
      url,
      host: headers.host,
      tags: headers['x-tag'],
      body: await text(request),
    });
    response.end();
  });
  const more = { method: 'POST', headers: { 'X-Tag': ['a', 'b'] }, body: 'größe' };
  t.match(await firstSecond(t, get(`http://shop:${port}/cart?id=1`, more)), {
    errors: 0,
    latencyMaxMs: Number,
  });
  t.same(requests[0], {
    method: 'POST',
    url: '/cart?id=1',
    host: `shop:${port}`,
    tags: 'a, b',
    body: 'größe',
  });
});

t.test(
  'probe: a wrong status, a broken answer and a closed port fail; redirects are not followed',
  async (t) => {
    const paths: (string | undefined)[] = [];
    const { port } = await serve(t, ({ url }, response) => {
      paths.push(url);
      if (url === '/moved') response.writeHead(302, { location: '/elsewhere' }).end('secret');
      else if (url === '/broken')
        response.writeHead(200, { 'content-length': 9 }).write('half', () => response.destroy());
      else response.end();
    });
    const failure = (message: string): CheckResult => ({ kind: 'failure', message });
    t.same(await checkAt(get('http://shop/moved'), port), failure('status code 302, not 200-299'));
    t.same(await checkAt(get('http://shop/moved', { statusCode: '302' }), port), SUCCESS);
    t.same(await checkAt(get('http://shop/broken'), port), failure('connection reset'));
    t.same(paths, ['/moved', '/moved', '/broken']);
    t.equal((await checkAt(get('https://shop/'), port)).kind, 'failure');
    const tcp = { type: 'tcp', address: 'shop:1' } as const;
    t.same(await checkAt(tcp, port), SUCCESS);
    t.same(
      await checkAt(tcp, port, '/nonexistent'),
      { kind: 'unmeasured' },
      'a pod that is gone is no error',
    );
    t.same(await checkAt(tcp, CLOSED_PORT), failure('connection refused'));
  },
);

t.test('probe: an answer that never ends times out, and its connection is closed', async (t) => {
  const { server, port } = await serve(t, (_request, response) => response.flushHeaders());
  const closed = once(server, 'connection').then(([socket]) => once(socket, 'close'));
  t.match(await firstSecond(t, get(`http://shop:${port}/`)), {
    message: 'no answer within 400 ms',
  });
  await closed;
});

t.test('probe: a command tells its exit code, but not its output', async (t) => {
  const running = { sandboxId: 's', netnsPath: '', ips: [], link: undefined, hostNetwork: false };
  const containers = ['main', 'db'].map((name) => ({ name, id: `id-${name}`, pid: 1 }));
  const second = await firstSecond(
    t,
    { type: 'exec', command: ['check'] },
    {
      targets: [
        {
          id: 'default/db-0',
          selectorKey: '.',
          container: 'db',
          running: { ...running, containers },
        },
      ],
      exec: async (id) => ({ exitCode: id === 'id-db' ? 3 : 0, output: 'secret' }),
    },
  );
  t.equal(second.message, 'exit code 3 in default/db-0');
});

/** A sampler whose samples never end by themselves, on a clock whose timers can be held up. */
function heldSampler(test: Test, order: Partial<ProbeOrder>) {
  const virtual = new VirtualClock();
  const held = { ms: 0 };
  const clock: Clock = {
    nowMs: () => virtual.nowMs(),
    monotonicMs: () => virtual.monotonicMs() + held.ms,
    after: (delayMs, action) => virtual.after(delayMs, action),
    soon: (action) => virtual.soon(action),
  };
  const stop = new AbortController();
  test.teardown(() => stop.abort());
  const pending: ((result: CheckResult) => void)[] = [];
  const perform = () => new Promise<CheckResult>((resolve) => pending.push(resolve));
  const whole = { ...orderOf(get(''), clock.nowMs()), intervalMs: 60_000, ...order };
  const sampler = new Sampler({ clock, signal: stop.signal, perform }, whole);
  const pass = async (ms: number) => {
    virtual.advance(ms);
    await delay(0);
  };
  return { sampler, held, pass, answer: () => pending[0]?.(SUCCESS) };
}

t.test('sampler: a stall of its own process is not latency of the application', async (t) => {
  for (const [waitedMs, stalledMs, seconds] of [
    [300, 0, [{ slow: 1, latencyMaxMs: 300 }]],
    [40, 300, []],
    [300, 500, [{ slow: 1, latencyMaxMs: 300 }]],
  ] as const) {
    const { sampler, held, pass, answer } = heldSampler(t, { slowMs: 200, timeoutMs: 2000 });
    held.ms += stalledMs;
    await pass(waitedMs);
    answer();
    await pass(0);
    await pass(1000);
    t.match(sampler.results().seconds, seconds);
    t.equal(sampler.results().seconds.length, seconds.length);
  }
});

t.test(
  'sampler: a second is reported when its samples have ended, whatever the wall clock says',
  async (t) => {
    const { sampler, pass } = heldSampler(t, { timeoutMs: 3000, originMs: 0, orderedAtMs: 7000 });
    await pass(2500);
    t.same(sampler.results(), { untilMs: 7000, seconds: [] });
    await pass(600);
    t.match(sampler.results(), { untilMs: 60_000, seconds: [{ atMs: 7000, errors: 1 }] });
  },
);
