/** Services beyond the proxy's limits: their first ports are routed, without a stall. */

import t from 'tap';
import { type Clock, systemClock } from '../../../../src/lib/clock.ts';
import { nthAddress } from '../../../../src/lib/ip.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { measureTurns } from '../../../support/longest-turn.ts';
import { agentDeps } from '../common/agent-deps.ts';
import { testProxy } from './test-proxy.ts';

const CASES = [
  { ports: 10, addresses: 300, endpoints: 1000, routed: 1 },
  { ports: 100, addresses: 2000, endpoints: 1, routed: 10 },
  { ports: 1, addresses: 1, endpoints: 20_001, routed: 0 },
];

const addressesIn = (cidr: string, length: number): string[] =>
  Array.from({ length }, (_, at) => nthAddress(cidr, at + 1));

function informersOf(size: (typeof CASES)[number]): FakeInformers {
  const informers = new FakeInformers({ synced: true });
  const ports = Array.from({ length: size.ports }, (_, at) => ({ name: `p${at}`, port: at + 1 }));
  const metadata = {
    namespace: 'default',
    name: 'large',
    labels: { 'kubernetes.io/service-name': 'large' },
  };
  const externalIPs = addressesIn('198.18.0.0/16', size.addresses - 1);
  const endpoints = addressesIn('10.244.0.0/16', size.endpoints).map((ip) => ({ addresses: [ip] }));
  informers.put('Service', { metadata, spec: { clusterIP: '10.96.0.9', ports, externalIPs } });
  informers.put('EndpointSlice', { metadata, addressType: 'IPv4', ports, endpoints });
  return informers;
}

for (const size of CASES) {
  t.test(`proxy: a Service of ${JSON.stringify(size)}`, async (t) => {
    const scripts: string[] = [];
    const informers = informersOf(size);
    const nftables = {
      run: async (script: string) => void scripts.push(script),
      list: async () => ({ nftables: [] }),
    };
    const proxy = testProxy(
      agentDeps(t, { client: informers.client, clock: systemClock }, 'node1'),
      { kernel: { nftables } },
      { clusterCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/16'] },
    );
    t.teardown(() => proxy.stop());
    const what = `proxy rules of ${size.ports} ports, ${size.addresses} addresses, ${size.endpoints} endpoints`;
    await measureTurns(t, { what }, () => proxy.start());
    t.equal(scripts.join('').match(/10\.96\.0\.9 \. tcp \. \d+ : goto/g)?.length ?? 0, size.routed);
    const events = informers.events.map(({ reason, message }) => `${reason}: ${message}`);
    t.match(events, [`ServiceTooLarge: only the first ${size.routed} of ${size.ports} spec.ports`]);
  });
}

t.test(
  'proxy: endpoints that change faster than their rules are built delay no sync',
  async (t) => {
    const informers = informersOf({ ports: 1, addresses: 1, endpoints: 1, routed: 1 });
    const slice = informers.client
      .informer('EndpointSlice')
      .get({ namespace: 'default', name: 'large' });
    const addresses = addressesIn('10.244.1.0/24', 200);
    const lastApplied = Promise.withResolvers<void>();
    let nowMs = 0;
    // Every step ends a time slice, and the endpoint changes in every pause.
    const clock: Clock = Object.assign(Object.create(systemClock), {
      monotonicMs: () => (nowMs += 5),
      soon: (resume: () => void) => {
        const ip = addresses.shift();
        if (slice && ip)
          informers.put('EndpointSlice', { ...slice, endpoints: [{ addresses: [ip] }] });
        systemClock.soon(resume);
      },
    });
    let changesLeft: number | undefined;
    const run = async (script: string) => {
      if (script.includes('10.96.0.9')) changesLeft ??= addresses.length;
      if (script.includes('10.244.1.200')) lastApplied.resolve();
    };
    const proxy = testProxy(
      agentDeps(t, { client: informers.client, clock }, 'node1'),
      { kernel: { nftables: { run, list: async () => ({ nftables: [] }) } } },
      { clusterCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/16'] },
    );
    // Timers of the clock do not keep the process alive.
    const alive = setInterval(() => {}, 1_000);
    t.teardown(() => clearInterval(alive));
    t.teardown(() => proxy.stop());
    await proxy.start();
    t.ok(changesLeft, 'rules were applied while the changes went on');
    await lastApplied.promise;
  },
);
