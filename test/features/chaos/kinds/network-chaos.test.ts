import t from 'tap';
import {
  networkChaosRules,
  parseExternalTarget,
  parseRate,
  withoutIgnored,
} from '../../../../src/features/chaos/kinds/network-chaos.ts';
import type { NetworkChaosSpec } from '../../../../src/features/chaos/kinds/schemas/pod-faults.ts';

const faultyFields = (spec: Partial<NetworkChaosSpec>): string[] =>
  networkChaosRules
    .validate({ action: 'partition', mode: 'all', selector: {}, ...spec }, 'spec')
    .map(({ field }) => field.slice('spec.'.length));

t.test('NetworkChaos: what is wrong or not carried out is refused by its field', async (t) => {
  const delay = { latency: '10ms' };
  const bandwidth = { rate: '1mbps', limit: 20_000, buffer: 10_000 };
  const cases: [Partial<NetworkChaosSpec>, string[]][] = [
    [{ direction: 'both', externalTargets: ['example.com:443'], device: 'eth0@if7' }, []],
    [{ action: 'delay', delay: { ...delay, jitter: '1s' }, loss: { loss: '0.5' } }, []],
    [{ action: 'netem', rate: { rate: '1 Mbit' } }, []],
    [{ action: 'bandwidth', bandwidth: { ...bandwidth, peakrate: 9e6, minburst: 1500 } }, []],
    [{ action: 'loss' }, ['loss']],
    [{ action: 'netem', bandwidth }, ['delay']],
    [{ action: 'bandwidth', delay }, ['bandwidth']],
    [
      { action: 'delay', delay: { latency: '100', jitter: '5m' } },
      ['delay.latency', 'delay.jitter'],
    ],
    [
      { action: 'delay', delay: { latency: '0s', reorder: { reorder: '101', gap: -1 } } },
      ['delay.reorder.reorder', 'delay.reorder.gap', 'delay.latency'],
    ],
    [
      { action: 'loss', loss: { loss: '20%', correlation: '-1' } },
      ['loss.loss', 'loss.correlation'],
    ],
    [
      { action: 'bandwidth', bandwidth: { ...bandwidth, rate: '1mb', limit: 2 ** 26 + 1 } },
      ['bandwidth.rate', 'bandwidth.limit'],
    ],
    [
      { action: 'bandwidth', bandwidth: { ...bandwidth, peakrate: 8e6 } },
      ['bandwidth.minburst', 'bandwidth.peakrate'],
    ],
    [{ externalTargets: ['192.0.2.1', 'https://example.com'] }, ['externalTargets[1]']],
    [{ externalTargets: Array(101).fill('192.0.2.1') }, ['externalTargets']],
    [{ device: 'net1', targetDevice: 'lo' }, ['device', 'targetDevice']],
  ];
  for (const [spec, fields] of cases)
    t.same(faultyFields(spec), fields, JSON.stringify(spec).slice(0, 100));
});

t.test('NetworkChaos: an action leaves out the settings of others', async (t) => {
  const pods = { mode: 'all', selector: {} } as const;
  const delay = { latency: '10ms' };
  const bandwidth = { rate: '1mbps', limit: 20_000, buffer: 10_000 };
  for (const [action, kept] of [
    ['delay', { delay }],
    ['bandwidth', { bandwidth }],
    ['partition', {}],
  ] as const) {
    t.strictSame(withoutIgnored({ ...pods, action, delay, bandwidth }), {
      ...pods,
      action,
      ...kept,
    });
  }
});

t.test('NetworkChaos: rates have the units of tc', async (t) => {
  const rates = ['8bit', '3kbit', '100kbps', '2GBIT', '0mbit', '1.5mbit', '10', '2tbit'];
  t.same(rates.map(parseRate), [8, 3000, 800_000, 2e9, undefined, undefined, undefined, undefined]);
});

t.test(
  'NetworkChaos: an external target is an address, a range or a name, with any port',
  async (t) => {
    t.same(parseExternalTarget('192.0.2.7/24:22'), { address: '192.0.2.0/24', port: 22 });
    t.same(parseExternalTarget('2001:DB8:0::80'), { address: '2001:db8::80' });
    t.same(parseExternalTarget('[2001:db8::/32]:80'), { address: '2001:db8::/32', port: 80 });
    t.same(parseExternalTarget('db.example.com:5432'), { name: 'db.example.com', port: 5432 });
    for (const text of [
      '',
      '192.0.2.256',
      '192.0.2.1/33',
      'a:0',
      'a:65536',
      'fe80::1%lo',
      'a b',
      '*.a',
    ]) {
      t.equal(parseExternalTarget(text), undefined, text);
    }
  },
);
