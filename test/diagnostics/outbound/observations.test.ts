import t from 'tap';
import type { Problem } from '../../../src/contracts/diagnostics.ts';
import { ProxyObservations } from '../../../src/diagnostics/outbound/observations.ts';
import { probeProxies } from '../../../src/diagnostics/outbound/probe.ts';
import { PACES, type TrafficNode } from '../../../src/diagnostics/traffic/observations.ts';
import { ALL_NODES, withProxyProblem } from '../../../src/diagnostics/why/proxy-cause.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { openConnection } from '../../../src/lib/outbound/tunnel.ts';
import { startProxy } from '../../support/outbound.ts';

const FAILURE = { proxy: 'proxy.test:3128', reason: 'ProxyUnreachable', message: 'it is\ndown' };
const SURVEY = { pace: PACES.overview, probesFirst: true };

function observe(answers: Readonly<Record<string, unknown>>, role: TrafficNode['role']) {
  const node = (peer: string) => ({ peer, role, isConnected: true, isMetered: false });
  const nodes = new Map(Object.keys(answers).map((name) => [name, node(name) as TrafficNode]));
  const mesh = { request: async (peer: string) => answers[peer] };
  return new ProxyObservations({ clock: systemClock, mesh, nodes: () => nodes });
}

t.test("proxy: an untrusted worker's word hides no problem of another node", async (t) => {
  const answers = { till: { working: [], failures: [FAILURE] }, odd: { failures: 'all' } };
  const faults = await observe(answers, 'untrusted-worker').around(SURVEY, async (v) => v.faults);
  t.strictSame(faults, [{ ...FAILURE, message: 'it is down', node: 'till', isTrusted: false }]);
  const check: Problem = {
    subject: ALL_NODES,
    severity: 'warning',
    reason: 'HealthWarning',
    part: 'access',
    cause: 'the proxy proxy.test:3128 fails',
    remedies: [],
    affected: [],
    affectedCount: 0,
  };
  t.equal(withProxyProblem([check], faults)[1], check);
});

t.test('proxy: of many workers, one beyond the limit is asked once it is suspected', async (t) => {
  const names = Array.from({ length: 100 }, (_, at) => `w${100 + at}`);
  const answers = Object.fromEntries(names.map((name) => [name, { working: [], failures: [] }]));
  const observations = observe({ ...answers, z: { working: [], failures: [FAILURE] } }, 'worker');
  t.strictSame(await observations.around(SURVEY, async ({ faults }) => faults), []);
  const found = await observations.around(SURVEY, async ({ faults, suspect }) => {
    suspect('z');
    return faults.map(({ node }) => node);
  });
  t.strictSame(found, ['z']);
});

t.test('proxy: an answer is reused by its age, its node and its outcome', async (t) => {
  let [nowMs, failures] = [0, [] as unknown[]];
  const asked: string[] = [];
  const kinds = { r: ['replica', false], lte: ['replica', true], w: ['worker', false] } as const;
  const nodes = new Map(
    Object.entries(kinds).map(([peer, [role, isMetered]]) => [
      peer,
      { peer, role, isMetered, isConnected: true, apiPort: 6443 },
    ]),
  );
  const request = async (peer: string) => {
    asked.push(peer);
    return { working: [], failures };
  };
  const clock = { ...systemClock, monotonicMs: () => nowMs };
  const observations = new ProxyObservations({ clock, mesh: { request }, nodes: () => nodes });
  const askedAfter = async (ms: number, suspect?: string) => {
    nowMs += ms;
    await observations.around(SURVEY, async (view) => suspect && view.suspect(suspect));
    return asked.splice(0).join();
  };
  t.equal(await askedAfter(0), 'lte,r,w');
  t.equal(await askedAfter(1000, 'w'), '', 'no question makes a node probe in a flood');
  t.equal(await askedAfter(2000), 'r');
  t.equal(await askedAfter(0, 'w'), 'w');
  failures = [FAILURE];
  t.equal(await askedAfter(PACES.overview.meteredMs), 'lte,r,w');
  t.equal(await askedAfter(2000), 'r,w');
  t.equal(await askedAfter(PACES.overview.probeMs), 'lte,r,w', 'a fault is not kept for long');
});

t.test('proxy: one that hangs has failed, but not one that waits for a name server', async (t) => {
  const proxy = await startProxy(t);
  const probe = async () => (await probeProxies({ httpsProxy: proxy.url }, 2000)).failures;
  proxy.answer = 'never';
  t.match(await probe(), { length: 1, 0: { reason: 'ProxyUnreachable', message: /no answer/ } });
  Object.defineProperty(proxy, 'answer', {
    get: () => (proxy.requests.at(-1)?.endsWith(':0') ? 400 : 'never'),
  });
  t.strictSame(await probe(), []);
});

t.test('proxy: a wrong password is found where only listed servers are allowed', async (t) => {
  const proxy = await startProxy(t);
  let ofListed = 407;
  Object.defineProperty(proxy, 'answer', {
    get: () => (proxy.requests.at(-1) === 'CONNECT git.company.test:443' ? ofListed : 403),
  });
  const probe = async () => (await probeProxies({ httpsProxy: proxy.url })).failures;
  t.strictSame(await probe(), []);
  const call = { host: 'git.company.test', port: 443, signal: new AbortController().signal };
  await t.rejects(openConnection({ ...call, proxy: new URL(proxy.url) }), /407/);
  t.match(await probe(), { length: 1, 0: { reason: 'ProxyLoginRefused' } });
  ofListed = 503;
  t.strictSame(await probe(), []);
});
