import t from 'tap';
import { QueueMetrics } from '../../src/client/client-metrics.ts';
import { WorkQueue } from '../../src/client/work-queue.ts';
import { Instruments } from '../../src/lib/instruments.ts';
import { seededRandom } from '../../src/lib/random.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

t.test('workqueue metrics: they follow a key, and the gauges end with the queue', async (t) => {
  const clock = new VirtualClock();
  const page = new Instruments();
  const observer = new QueueMetrics(page, clock, 'endpoint-slices');
  const queue = new WorkQueue({ clock, random: seededRandom(1), observer });
  const values = () => {
    const lines = [...page.text()]
      .join('')
      .matchAll(/workqueue_(\w+){name="endpoint_slice"} (.*)/g);
    return Object.fromEntries([...lines].map(([, name, value]) => [name, Number(value)]));
  };
  for (const key of ['a', 'a', 'b']) queue.add(key);
  clock.advance(2000);
  queue.begin(await queue.take(new AbortController().signal));
  clock.advance(3000);
  t.has(values(), {
    adds_total: 2,
    depth: 1,
    queue_duration_seconds_sum: 2,
    unfinished_work_seconds: 3,
  });
  queue.addRateLimited('a');
  queue.done('a');
  t.has(values(), {
    retries_total: 1,
    work_duration_seconds_sum: 3,
    longest_running_processor_seconds: 0,
  });
  queue.close();
  t.has(values(), { adds_total: 2, depth: undefined });
});
