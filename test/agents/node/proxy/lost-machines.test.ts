import t, { type Test } from 'tap';
import { SKEIN_DOWN_MESSAGE } from '../../../../agents/common/host-state.ts';
import { ROLE_LABEL } from '../../../../agents/common/node-role.ts';
import { UNDIALABLE_ANNOTATION } from '../../../../agents/common/undialable.ts';
import type { Flow } from '../../../../agents/node/common/conntrack.ts';
import { REFUSAL_MS } from '../../../../agents/node/proxy/lost-machines.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { agentDeps } from '../common/agent-deps.ts';
import { testProxy } from './test-proxy.ts';

const RANGES = { clusterCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/16'] };
const [HOST, TUNNEL] = ['10.0.0.2', '10.244.2.0'];
const UNKNOWN = { status: 'Unknown' };
const LONG_UNKNOWN = { ...UNKNOWN, lastTransitionTime: '2019-12-24T00:00:00Z' };

const flow = (ip: string, to = ip, from = '10.244.1.2'): Flow => ({
  from: { ip: from, port: 40_000 },
  to: { ip: to, port: 80 },
  replyFrom: { ip, port: 80 },
});

/** The connections of node a. Node b has the addresses HOST and TUNNEL, and the pods 10.244.2.x. */
const FLOWS = {
  pod: flow('10.244.2.5'),
  podOfThirdNode: flow('10.244.3.5'),
  hostNetwork: flow(HOST),
  ingressProxy: flow(TUNNEL, '10.96.0.9'),
  mesh: flow(HOST, HOST, '10.0.0.1'),
  volume: flow(TUNNEL, TUNNEL, '10.244.1.0'),
};
const OF_B = ['pod', 'hostNetwork', 'ingressProxy'];

type Ready = { status: string; message?: string; lastTransitionTime?: string };
type Options = { hasOwnCni?: boolean; metadata?: object; metered?: string[]; first?: Ready };

async function world(t: Test, options: Options = {}) {
  const { hasOwnCni = false, metadata = {}, metered = [], first = { status: 'True' } } = options;
  const [informers, clock] = [new FakeInformers(), new VirtualClock()];
  const state = {
    reset: [] as string[],
    isRefusing: false,
    refusals: 0,
    probes: 0,
    ports: new Set<number>(),
    delayMs: 0,
    local: new Set<string>(),
    answers: (_address: string) => false,
    outOfReach: new Set<string>(),
  };
  const kernel = {
    nftables: {
      async run(script: string) {
        if (script.includes('skein-lost')) state.isRefusing = script.includes('reject');
        if (script.includes('skein-lost') && state.isRefusing) state.refusals++;
      },
      list: async () => ({ nftables: [] }),
    },
    localAddresses: () => state.local,
    async answers(address: string, port: number) {
      state.probes++;
      state.ports.add(port);
      if (state.delayMs > 0) await new Promise<void>((end) => clock.after(state.delayMs, end));
      return state.answers(address);
    },
    async resetConnections(isStale: (flow: Flow) => boolean) {
      for (const [name, one] of Object.entries(FLOWS)) if (isStale(one)) state.reset.push(name);
      return 0;
    },
  };
  const deps = agentDeps(t, { client: informers.client, clock }, 'a');
  const around = { kernel, hasOwnCni, metered, outOfReach: () => state.outOfReach };
  const proxy = testProxy(deps, around, { ...RANGES, apiPort: 7443 });
  const pass = async (waitMs: number) => {
    for (let ms = 0; ms < waitMs; ms += 50) {
      clock.advance(50);
      await new Promise(setImmediate);
    }
  };
  /** Sets b's condition Ready and whether a reaches it, and lets 2 s pass. */
  const report = (ready: Ready, isReached = true) => {
    informers.put('Node', {
      metadata: { name: 'b', ...metadata },
      spec: { podCIDRs: [`${TUNNEL}/24`] },
      status: {
        addresses: [{ type: 'InternalIP', address: HOST }],
        conditions: [{ type: 'Ready', ...ready }],
      },
    });
    state.outOfReach = new Set(isReached ? [] : ['b']);
    proxy.nodesChanged();
    return pass(2000);
  };
  await proxy.start();
  await report(first);
  return { informers, state, pass, report };
}

t.test('lost machines: connections are reset once for each loss', async (t) => {
  const { state, pass, report } = await world(t);
  await report(UNKNOWN);
  await pass(10_000);
  t.strictSame([state.reset, state.isRefusing], [OF_B, true]);
  await report({ status: 'True' });
  t.notOk(state.isRefusing);
  await report(UNKNOWN);
  t.strictSame(state.reset, [...OF_B, ...OF_B]);
});

t.test('lost machines: a node needs no leader to notice a loss', async (t) => {
  const { state, report } = await world(t);
  await report({ status: 'True' }, false);
  t.strictSame(state.reset, OF_B);
});

t.test(
  'lost machines: a node that is heard, or whose host the leader hears, is none',
  async (t) => {
    const { state, report } = await world(t);
    await report({ status: 'False' });
    await report({ ...UNKNOWN, message: SKEIN_DOWN_MESSAGE });
    t.strictSame([state.reset, state.isRefusing, state.probes], [[], false, 0]);
  },
);

for (const address of [HOST, TUNNEL]) {
  t.test(`lost machines: a host is none while it answers at ${address}`, async (t) => {
    const { state, pass, report } = await world(t);
    let asked = 0;
    state.answers = (probed) => probed === address && ++asked % 5 === 0;
    await report(UNKNOWN, false);
    await pass(10_000);
    t.strictSame([state.reset, state.isRefusing], [[], false], 'even one probe of five');
    state.answers = () => false;
    await pass(4000);
    t.strictSame(state.reset, OF_B);
  });
}

t.test('lost machines: a machine that stays away costs nothing', async (t) => {
  const { state, pass, report } = await world(t);
  await report(UNKNOWN);
  await pass(REFUSAL_MS + 2000);
  state.probes = 0;
  await pass(REFUSAL_MS);
  t.strictSame([state.probes, state.isRefusing], [0, false]);
});

t.test("lost machines: an address that may be another machine's is left alone", async (t) => {
  for (const metadata of [
    { annotations: { [UNDIALABLE_ANNOTATION]: 'a' } },
    { labels: { [ROLE_LABEL]: 'untrusted-worker' } },
  ]) {
    const { state, report } = await world(t, { metadata });
    state.answers = (address) => address === HOST;
    await report(UNKNOWN);
    t.strictSame(state.reset, ['pod', 'ingressProxy']);
  }
});

t.test("lost machines: with the user's CNI plugin, pods count instead of podCIDRs", async (t) => {
  const { informers, state, report } = await world(t, { hasOwnCni: true });
  const put = (name: string, nodeName: string, ip: string, phase = 'Running') =>
    informers.put('Pod', {
      metadata: { namespace: 'default', name },
      spec: { nodeName },
      status: { phase, podIPs: [{ ip }] },
    });
  put('lost', 'b', '10.244.3.5');
  put('ended', 'b', '10.244.2.5', 'Succeeded');
  put('alive', 'c', '10.244.2.5');
  await report(UNKNOWN);
  t.strictSame(state.reset, ['podOfThirdNode', 'hostNetwork', 'ingressProxy']);
});

t.test("lost machines: with the user's CNI plugin, the host leaves the podCIDRs too", async (t) => {
  for (const isElsewhere of [false, true]) {
    const { informers, state, report } = await world(t, { hasOwnCni: true });
    state.local.add(FLOWS.pod.from.ip).add(FLOWS.volume.from.ip);
    informers.put('Pod', {
      metadata: { namespace: 'default', name: 'alive' },
      spec: { nodeName: 'c' },
      status: { podIPs: [{ ip: isElsewhere ? '10.244.2.5' : '10.244.3.5' }] },
    });
    await report(UNKNOWN);
    t.strictSame(state.reset, isElsewhere ? ['hostNetwork', 'ingressProxy'] : OF_B);
  }
});

t.test(
  'lost machines: the verdict on a LAN does not wait for the deadline of a probe',
  async (t) => {
    const { state, report } = await world(t);
    state.delayMs = 10_000;
    await report(UNKNOWN);
    t.strictSame(state.reset, OF_B);
  },
);

t.test('lost machines: a late answer ends the refusal, and later rounds wait', async (t) => {
  const { state, pass, report } = await world(t);
  Object.assign(state, { delayMs: 1500, answers: () => true });
  await report(UNKNOWN);
  t.notOk(state.isRefusing);
  await pass(20_000);
  t.strictSame([state.reset, state.refusals], [OF_B, 1]);
});

t.test('lost machines: a host behind a link that may be slow gets 2 s to answer', async (t) => {
  const undialable = { metadata: { annotations: { [UNDIALABLE_ANNOTATION]: 'a' } } };
  for (const options of [{ metered: ['a'] }, { metered: ['b'] }, undialable]) {
    const { state, pass, report } = await world(t, options);
    Object.assign(state, { delayMs: 1900, answers: () => true });
    await report(UNKNOWN);
    await pass(10_000);
    t.strictSame([state.reset, state.refusals], [[], 0]);
    state.answers = () => false;
    await pass(6000);
    t.ok(state.reset.includes('pod'), 'but is lost if it stays silent');
  }
});

t.test('lost machines: a machine that dies after its Skein needs no leader either', async (t) => {
  const { state, pass, report } = await world(t);
  state.answers = () => true;
  await report({ ...UNKNOWN, message: SKEIN_DOWN_MESSAGE }, false);
  await pass(10_000);
  t.strictSame(state.reset, []);
  state.answers = () => false;
  await pass(4000);
  t.strictSame(state.reset, OF_B);
});

t.test('lost machines: one that was dead long before the start gets one round', async (t) => {
  const { state, pass } = await world(t, { first: LONG_UNKNOWN });
  await pass(10_000);
  t.strictSame([state.reset, state.refusals, state.probes], [OF_B, 0, 10]);
});

t.test('lost machines: an old condition does not hide a recent loss', async (t) => {
  const first = { ...LONG_UNKNOWN, message: SKEIN_DOWN_MESSAGE };
  const { state, report } = await world(t, { first });
  await report(LONG_UNKNOWN);
  t.ok(state.isRefusing);
});

t.test('lost machines: the refusal lasts while the probes of a metered link pause', async (t) => {
  const { state, pass, report } = await world(t, { metered: ['b'] });
  await report(UNKNOWN);
  await pass(REFUSAL_MS + 4000);
  t.strictSame([state.probes, state.refusals, state.isRefusing], [60, 20, false]);
});

t.test("lost machines: a node without a member record is probed at the API's port", async (t) => {
  const { state, report } = await world(t);
  await report(UNKNOWN);
  t.strictSame([...state.ports], [7443]);
});
