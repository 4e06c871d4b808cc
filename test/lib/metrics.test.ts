import t from 'tap';
import { decode, encode } from '../../src/lib/codec.ts';
import { counter, type Family, gauge, type Metric } from '../../src/lib/instruments.ts';
import { createMetrics, Registry } from '../../src/lib/metrics.ts';

/** As the consensus thread answers. */
const sourceOf = (thread: Registry) => async () =>
  decode(encode([...thread.own.read()])) as Family[];
const pageOf = async (metrics: Registry, name: Parameters<Registry['page']>[0] = 'apiserver') =>
  [...(await metrics.page(name))].join('');

t.test('metrics: a metric of two threads is one family with the samples of both', async (t) => {
  const stalls = counter('stalls', 'Stalls.', ['loop']);
  const syncs: Metric = { name: 'syncs', type: 'histogram', help: 'Syncs.', buckets: [1] };
  const [metrics, thread] = [new Registry(), new Registry()];
  metrics.own.of(stalls, 'api').add();
  thread.own.of(gauge('term', 'Term.')).value = 7;
  thread.own.of(stalls, 'consensus').add();
  thread.own.of(syncs).observe(2);
  metrics.include(sourceOf(thread));
  t.strictSame((await pageOf(metrics)).split('\n'), [
    ...['# HELP stalls Stalls.', '# TYPE stalls counter'],
    ...['stalls{loop="api"} 1', 'stalls{loop="consensus"} 1'],
    ...['# HELP term Term.', '# TYPE term gauge', 'term 7'],
    ...['# HELP syncs Syncs.', '# TYPE syncs histogram'],
    ...['syncs_bucket{le="1"} 0', 'syncs_bucket{le="+Inf"} 1', 'syncs_sum 2', 'syncs_count 1', ''],
  ]);
});

t.test(
  'metrics: the metrics of another thread are included, and left out when it does not answer',
  async (t) => {
    const thread = new Registry();
    thread.own.of(counter('thread_total', 'Of the thread.')).add(3);
    const metrics = createMetrics();
    metrics.include(sourceOf(thread));
    metrics.include(async () => 'program_total 4\n');
    metrics.include(() => Promise.reject(new Error('it has ended')));
    metrics.include(() => new Promise(() => {}));
    const text = await pageOf(metrics);
    t.match(text, /^thread_total 3$/m);
    t.match(text, /^program_total 4$/m);
    t.match(text, /^process_resident_memory_bytes \d+$/m);
  },
);

t.test('metrics: every page has process_*, with values in their units', async (t) => {
  const text = await pageOf(createMetrics(), 'scheduler');
  const value = (name: string) => Number(new RegExp(`^process_${name} (.*)`, 'm').exec(text)?.[1]);
  const isNear = (name: string, expected: number) => Math.abs(value(name) / expected - 1) < 0.5;
  const { user, system } = process.cpuUsage();
  t.ok(isNear('resident_memory_bytes', process.memoryUsage.rss()));
  t.ok(isNear('cpu_seconds_total', (user + system) / 1e6));
  t.ok(isNear('start_time_seconds', Date.now() / 1000));
  t.ok(value('open_fds') >= 3 && value('open_fds') < value('max_fds'));
  t.notMatch(text, /nodejs_|NaN/);
});
