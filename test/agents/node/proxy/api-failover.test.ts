import t, { type Test } from 'tap';
import { API_RESET_DELAY_MS } from '../../../../agents/common/api-replicas.ts';
import type { Flow } from '../../../../agents/node/common/conntrack.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { agentDeps } from '../common/agent-deps.ts';
import { service, slice } from './cluster-of-hosts.ts';
import { testProxy } from './test-proxy.ts';

const [OWN, SECOND, THIRD] = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const RANGES = { clusterCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/16'] };

const flow = (ip: string, to = '10.96.0.1'): Flow => ({
  from: { ip: '10.244.1.2', port: 40_000 },
  to: { ip: to, port: 443 },
  replyFrom: { ip, port: 8080 },
});

/** A node with the address OWN, and a connection to each replica and to another Service. */
async function world(t: Test, { isLocal = true, canGuard = true } = {}) {
  const [informers, clock] = [new FakeInformers(), new VirtualClock()];
  const state = {
    script: '',
    flows: [flow(OWN), flow(SECOND), flow(THIRD), flow(THIRD, '10.96.0.9')],
  };
  const kernel = {
    nftables: {
      async run(script: string) {
        state.script += `${script}\n`;
      },
      list: async () => ({ nftables: [] }),
    },
    localAddresses: () => new Set(isLocal ? [OWN] : []),
    async resetConnections(isStale: (flow: Flow) => boolean) {
      state.flows = state.flows.filter((one) => !isStale(one));
      return 0;
    },
    guardApi() {
      if (!canGuard) throw new Error('too many files are open');
      return { beat() {}, dismiss() {}, ended: new Promise(() => {}) };
    },
  };
  const cluster = { nodes: [{ name: 'a', addresses: [OWN], ports: [] }], ranges: [] };
  const deps = agentDeps(t, { client: informers.client, clock }, 'a');
  const proxy = testProxy(deps, { kernel, cluster: () => cluster, isApiFit: () => true }, RANGES);
  const route = async (ips: readonly string[], waitMs: number) => {
    const endpoints = ips.map((ip) => ({ addresses: [ip] }));
    informers.put('EndpointSlice', { ...slice('kubernetes', []), endpoints });
    for (let ms = 0; ms < waitMs; ms += 10) {
      clock.advance(10);
      await new Promise(setImmediate);
    }
  };
  informers.put('Service', service('kubernetes', '10.96.0.1', { port: 443 }));
  await proxy.start();
  await route([OWN, SECOND, THIRD], 2 * API_RESET_DELAY_MS);
  return { state, route, reached: () => state.flows.map(({ replyFrom }) => replyFrom.ip) };
}

t.test('api-failover: a replica keeps its connections through a short absence only', async (t) => {
  const { route, reached } = await world(t);
  await route([OWN, THIRD], API_RESET_DELAY_MS / 2);
  await route([OWN, SECOND, THIRD], 2 * API_RESET_DELAY_MS);
  await route([], 2 * API_RESET_DELAY_MS);
  t.strictSame(reached(), [OWN, SECOND, THIRD, THIRD], 'nor is any reset without a backend');
  await route([OWN, SECOND], 2 * API_RESET_DELAY_MS);
  t.strictSame(reached(), [OWN, SECOND, THIRD], "the other Service's connection stays");
});

t.test('api-failover: the own API is no backend where it cannot be preferred safely', async (t) => {
  const toOwn = /10\.0\.0\.1( \. |:)8080/;
  t.match((await world(t)).state.script, toOwn);
  t.notMatch((await world(t, { canGuard: false })).state.script, toOwn, 'without a guard');
  t.notMatch((await world(t, { isLocal: false })).state.script, toOwn, 'behind 1:1 NAT');
});
