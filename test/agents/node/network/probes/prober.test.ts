import t from 'tap';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { SimulatedSite } from './simulated-site.ts';

const around = (number: number) => (from: number, to: number) => from === number || to === number;
const NOT_READY = { type: 'Ready', status: 'Unknown' };

t.test('probes: a healthy cluster costs three SYNs a node and round, and no write', async (t) => {
  const site = new SimulatedSite(t, 40);
  t.strictSame(await site.pass(100), []);
  t.equal(site.syns, 40 * 3 * 10);
});

t.test(
  'probes: a metered node has a round in five minutes, and still finds its fault',
  async (t) => {
    const site = new SimulatedSite(t, 12);
    site.metered.add(3);
    t.strictSame(await site.pass(590), []);
    t.equal(site.meteredSyns, 3 * 2);
    site.tunnelDrops = around(3);
    t.strictSame(await site.pass(60), ['n3 True TunnelBlocked']);
    site.tunnelDrops = () => false;
    t.strictSame(await site.pass(70), ['n3 False PodNetworkWorks']);
  },
);

t.test('probes: a node that reaches only a metered one is not taken for isolated', async (t) => {
  const site = new SimulatedSite(t, 3);
  site.metered.add(3);
  site.tunnelDrops = (from, to) => from !== 3 && to !== 3;
  t.strictSame(await site.pass(400), [
    'n1 False SomeNodesUnreachable',
    'n2 False SomeNodesUnreachable',
  ]);
});

t.test(
  'probes: a node whose firewall forwards nothing is blamed, unless all are alike',
  async (t) => {
    const site = new SimulatedSite(t, 3);
    site.refusing.add(3);
    t.strictSame(await site.pass(100), ['n3 True ForwardingRefused']);
    t.equal(site.messageOf(3), 'a firewall; open it');
    site.refusing.add(1).add(2);
    await site.pass(40);
    t.strictSame(
      [1, 2, 3].map((number) => site.statusOf(number)),
      ['Unknown', 'Unknown', 'Unknown'],
    );
    t.strictSame(await site.pass(100), [], 'and the conditions do not flap');
    site.refusing.clear();
    await site.pass(11);
    t.strictSame(
      [1, 2, 3].map((number) => site.statusOf(number)),
      ['False', 'False', 'False'],
    );
  },
);

t.test('probes: a firewall that reaches all nodes one by one leaves none blamed', async (t) => {
  const site = new SimulatedSite(t, 3);
  site.refusing.add(1).add(2);
  t.strictSame(await site.pass(100), ['n1 True ForwardingRefused', 'n2 True ForwardingRefused']);
  site.refusing.add(3);
  await site.pass(30);
  t.strictSame(
    [1, 2, 3].map((number) => site.statusOf(number)),
    ['Unknown', 'Unknown', 'Unknown'],
  );
});

t.test('probes: a firewall is not blamed until all nodes would report their own', async (t) => {
  const site = new SimulatedSite(t, 3);
  site.runRelease(1, '0.5.0');
  site.refusing.add(3);
  t.strictSame(await site.pass(60), []);
  site.runRelease(1, '0.6.0');
  t.strictSame(await site.pass(20), ['n3 True ForwardingRefused']);
});

t.test('probes: a cluster of one runs no timer until a node joins', async (t) => {
  const site = new SimulatedSite(t, 1);
  await site.pass(5);
  t.strictSame([site.clock.msToNext(), site.syns], [undefined, 0]);
  site.join(2);
  await site.pass(5);
  t.equal(site.syns, 2);
});

for (const size of [3, 12]) {
  t.test(
    `probes: of ${size} nodes, only the one with a blocked tunnel is blamed, once`,
    async (t) => {
      const site = new SimulatedSite(t, size);
      await site.pass(5);
      site.tunnelDrops = around(3);
      t.strictSame(await site.pass(35), ['n3 True TunnelBlocked']);
      t.match(
        site.messageOf(3),
        /from 10.0.0.3 carries nothing; let firewalls .* pass UDP 4789, and TCP/,
      );
      site.start(3);
      t.strictSame(await site.pass(200), [], 'nor after a restart');
      site.tunnelDrops = () => false;
      t.strictSame(await site.pass(20), ['n3 False PodNetworkWorks']);
      t.equal(site.problemOf(3), undefined);
    },
  );
}

for (const size of [2, 3]) {
  t.test(`probes: of ${size} nodes, one with a wrong address is told the right one`, async (t) => {
    const site = new SimulatedSite(t, size);
    site.advertise(2, '10.0.2.15');
    t.strictSame(await site.pass(8), []);
    t.match(site.problemOf(2), /address 10.0.2.15; .* --advertise-address=10.0.0.2$/, 'at once');
    t.strictSame(await site.pass(100), ['n2 True AddressUnreachable']);
  });
}

t.test('probes: without a witness nobody is blamed', async (t) => {
  const unknown = (...numbers: number[]) => numbers.map((n) => `n${n} Unknown TunnelBlocked`);
  for (const all of [
    [1, 2],
    [1, 2, 3],
    [1, 2, 3, 4, 5, 6],
  ]) {
    const site = new SimulatedSite(t, all.length, { encryption: 'required' });
    site.tunnelDrops = () => true;
    t.strictSame(await site.pass(120), unknown(...all), `all ${all.length} tunnels are blocked`);
    t.match(site.messageOf(1), /pass UDP 61820, 61821, .*, and run all nodes with/);
  }
  const cloned = new SimulatedSite(t, 2);
  for (const number of [1, 2]) cloned.advertise(number, '10.0.2.15');
  t.strictSame(await cloned.pass(60), [
    'n1 Unknown AddressUnreachable',
    'n2 Unknown AddressUnreachable',
  ]);
  const cordoned = new SimulatedSite(t, 3);
  for (const number of [1, 2]) cordoned.cordon(number);
  cordoned.tunnelDrops = around(3);
  t.strictSame(await cordoned.pass(60), unknown(3), 'the only node that takes pods');
});

t.test('probes: a blamed node is released when its witnesses go', async (t) => {
  const site = new SimulatedSite(t, 3);
  site.tunnelDrops = around(3);
  t.strictSame(await site.pass(30), ['n3 True TunnelBlocked']);
  site.stop(1);
  site.report(1, NOT_READY);
  t.strictSame(await site.pass(80), ['n2 Unknown TunnelBlocked', 'n3 Unknown TunnelBlocked']);
  site.stop(2);
  site.report(2, NOT_READY);
  t.strictSame(await site.pass(30), ['n3 False PodNetworkWorks']);
});

t.test(
  'probes: a peer that is dead or cut off proves nothing, even while it is Ready',
  async (t) => {
    for (const size of [2, 3]) {
      const site = new SimulatedSite(t, size);
      site.tunnelDrops = around(2);
      site.meshDrops = around(2);
      t.strictSame(await site.pass(100), []);
      t.strictSame([site.problemOf(1), site.problemOf(2)], [undefined, undefined]);
    }
  },
);

t.test(
  'probes: neither a short outage nor the loss of half of all round trips is blamed',
  async (t) => {
    const site = new SimulatedSite(t, 3);
    site.tunnelDrops = around(3);
    await site.pass(15);
    const random = seededRandom(1);
    site.tunnelDrops = () => random.int(0, 1) === 0;
    t.strictSame(await site.pass(3600), []);
  },
);

t.test('probes: a broken pair is named by both, and taints neither', async (t) => {
  const site = new SimulatedSite(t, 7);
  site.tunnelDrops = (from, to) => from * to === 10;
  const both = (state: string) => [`n2 False ${state}`, `n5 False ${state}`];
  t.strictSame(await site.pass(300), both('SomeNodesUnreachable'));
  t.match(site.messageOf(2), 'do not reach those of n5 (10.0.0.5); ');
  site.tunnelDrops = () => false;
  t.strictSame(await site.pass(60), both('PodNetworkWorks'));
});

t.test('probes: nodes of an older release are probed, and are no witnesses', async (t) => {
  for (const [blocked, writes] of [
    [0, []],
    [1, ['n1 Unknown TunnelBlocked']],
    [2, ['n1 False SomeNodesUnreachable']],
  ] as const) {
    const site = new SimulatedSite(t, 3);
    for (const number of [2, 3]) {
      site.stop(number);
      site.older.add(number);
    }
    site.tunnelDrops = around(blocked);
    t.strictSame(await site.pass(100), writes);
  }
});

t.test("probes: a failed write is repeated, and another program's condition stays", async (t) => {
  const site = new SimulatedSite(t, 3);
  site.report(1, { type: 'NetworkUnavailable', status: 'False', reason: 'RouteCreated' });
  site.tunnelDrops = around(3);
  site.refusesWrites = true;
  await site.pass(25);
  site.refusesWrites = false;
  t.ok((await site.pass(30)).includes('n3 True TunnelBlocked'));
  t.equal(site.messageOf(1), undefined);
});

t.test('probes: hosts whose firewalls drop probes do not get a starting node blamed', async (t) => {
  const site = new SimulatedSite(t, 12);
  site.tunnelDrops = (_, to) => to !== 9;
  const blamed = async () => (await site.pass(200)).filter((write) => write.includes('True'));
  t.strictSame(await blamed(), []);
  site.start(1);
  t.strictSame(await blamed(), [], 'nor after a restart');
});

t.test('probes: of two halves without a tunnel between them, no node is blamed', async (t) => {
  const site = new SimulatedSite(t, 8);
  site.tunnelDrops = (from, to) => from <= 2 !== to <= 2;
  t.notMatch((await site.pass(200)).join(), 'True');
});
