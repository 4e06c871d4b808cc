import t from 'tap';
import { RecordFiles } from '../../../../agents/node/dns/record-files.ts';
import { podRecords, serviceRecords } from '../../../../agents/node/dns/records.ts';
import { planUpdate } from '../../../../agents/node/dns/update-plan.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { runYielding } from '../../../../src/lib/event-loop/time-budget.ts';
import { externalName, service, slice } from './objects.ts';

const DOMAIN = 'cluster.local';

t.test('dns records: a record stays until its last owner has ended', async (t) => {
  const files = new RecordFiles(DOMAIN);
  const setPod = async (name: string, phase: string) => {
    const before = await runYielding(files.render(), systemClock);
    const status = { phase, podIPs: [{ ip: '10.0.0.1' }] };
    files.set(
      name,
      podRecords({ metadata: { name, namespace: 'n' }, spec: { containers: [] }, status }, DOMAIN),
    );
    const after = await runYielding(files.render(), systemClock);
    return (await runYielding(planUpdate(before, after), systemClock)).steps;
  };
  const name = '10-0-0-1.n.pod.cluster.local.';
  t.strictSame(await setPod('a', 'Running'), [
    { command: 'local_datas', input: [`${name} 5 A 10.0.0.1`] },
  ]);
  t.strictSame(await setPod('b', 'Running'), []);
  t.strictSame(await setPod('a', 'Failed'), []);
  t.strictSame(await setPod('b', 'Succeeded'), [{ command: 'local_datas_remove', input: [name] }]);
});

t.test('dns records: values that Unbound would refuse are left out', async (t) => {
  for (const target of [`${'x'.repeat(64)}.example`, 'a"\nb', '']) {
    t.strictSame(serviceRecords(externalName('e', target), [], DOMAIN), []);
  }
  const ports = [
    { name: 'p'.repeat(63), port: 80, protocol: 'TCP' },
    { name: 'q', port: 70_000, protocol: 'TCP' },
  ];
  const slices = [slice('h', ['010.0.0.1', 'host.example', 'fe80::1%x', '10.0.0.2'], ports)];
  const records = serviceRecords(service('h', ['None']), slices, DOMAIN);
  t.strictSame(
    records.map(({ name, type }) => `${name.split('.')[0]} ${type}`),
    ['h A', 'h SRV', '10-0-0-2 A', '2 PTR'],
  );
});

const addresses = (count: number, prefix: string): string[] =>
  Array.from({ length: count }, (_, index) => `${prefix}.${index >> 8}.${index & 255}`);

t.test('dns records: endpoints times ports are bounded, and addresses stay', async (t) => {
  const count = (portCount: number, type: string): number => {
    const ports = Array.from({ length: portCount }, (_, index) => ({
      name: `p${index}`,
      port: index + 1,
      protocol: 'TCP',
    }));
    const slices = [slice('h', addresses(100, '10.0'), ports)];
    const records = serviceRecords(service('h', ['None']), slices, DOMAIN);
    return records.filter((record) => record.type === type).length;
  };
  t.strictSame([count(10, 'SRV'), count(11, 'SRV'), count(11, 'A')], [2000, 0, 200]);
});

t.test('dns records: every node keeps the same addresses of an oversized Service', async (t) => {
  const slices = [0, 1, 2, 3, 4].map((n) => slice(`h${n}`, addresses(1000, `10.${n}`), []));
  const [one = [], other = []] = [slices, slices.toReversed()].map((order) =>
    serviceRecords(service('h', ['None']), order, DOMAIN).filter(({ type }) => type === 'PTR'),
  );
  t.equal(one.length, 4096);
  t.strictSame(one.at(-1), other.at(-1));
});

t.test('dns records: a name with many records is bounded, and costly to remove', async (t) => {
  const slices = [0, 1].map((n) => slice(`h${n}`, addresses(600, `10.${n}`), []));
  slices.push(slice('h2', ['fd00::1'], []));
  const records = serviceRecords(service('h', ['None']), slices, DOMAIN).filter(({ name }) =>
    name.startsWith('h.'),
  );
  t.equal(records.length, 1001, '1,000 of each family');
  const files = new RecordFiles(DOMAIN);
  files.set('h', records);
  const before = await runYielding(files.render(), systemClock);
  const { garbageBytes } = await runYielding(planUpdate(before, new Map()), systemClock);
  t.ok(garbageBytes > 12_000_000);
});
