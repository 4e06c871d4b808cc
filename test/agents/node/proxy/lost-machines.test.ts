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

async function world(t: Test, { hasOwnCni = false, metadata = {} } = {}) {
  const [informers, clock] = [new FakeInformers(), new VirtualClock()];
  const state = {
    reset: [] as string[],
    isRefusing: false,
    probes: 0,
    answers: (_address: string) => false,
    outOfReach: new Set<string>(),
  };
  const kernel = {
    nftables: {
      async run(script: string) {
        if (script.includes('skein-lost')) state.isRefusing = script.includes('reject');
      },
      list: async () => ({ nftables: [] }),
    },
    async answers(address: string) {
      state.probes++;
      return state.answers(address);
    },
    async resetConnections(isStale: (flow: Flow) => boolean) {
      for (const [name, one] of Object.entries(FLOWS)) if (isStale(one)) state.reset.push(name);
      return 0;
    },
  };
  const deps = agentDeps(t, { client: informers.client, clock }, 'a');
  const proxy = testProxy(deps, { kernel, hasOwnCni, outOfReach: () => state.outOfReach }, RANGES);
  const pass = async (waitMs: number) => {
    for (let ms = 0; ms < waitMs; ms += 50) {
      clock.advance(50);
      await new Promise(setImmediate);
    }
  };
  /** Sets b's condition Ready and whether a reaches it, and lets 2 s pass. */
  const report = (ready: { status: string; message?: string }, isReached = true) => {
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
  await report({ status: 'True' });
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
    await report({ ...UNKNOWN, message: SKEIN_DOWN_MESSAGE }, false);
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
