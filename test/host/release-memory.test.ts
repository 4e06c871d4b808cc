/** Memory that a thread returns to the kernel. */

import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import t from 'tap';

const source = (path: string) => new URL(`../../src/${path}`, import.meta.url).href;

t.test('memory: a thread shrinks a heap in which few objects have survived', async (t) => {
  const script = `
    import { parentPort } from 'node:worker_threads';
    import { getHeapStatistics } from 'node:v8';
    import { systemClock } from '${source('lib/clock.ts')}';
    import { releaseMemory } from '${source('host/release-memory.ts')}';
    // As on a slow machine, a collection takes longer than any short pause.
    const clock = { after: (ms, action) => systemClock.after(ms < 1000 ? 0 : ms, action) };
    const size = () => getHeapStatistics().total_physical_size;
    setInterval(() => {}, 1000);
    globalThis.objects = Array.from({ length: 800_000 }, (_, index) => ({ index }));
    const before = size();
    globalThis.objects = globalThis.objects.filter(({ index }) => index % 100 === 0);
    const logged = new Set();
    await releaseMemory({ clock, log: { debug: (_, message) => logged.add(message) } });
    parentPort.postMessage({ before, after: size(), logged: [...logged] });
  `;
  const url = new URL(`data:text/javascript,${encodeURIComponent(script)}`);
  const worker = new Worker(url, { execArgv: [] });
  const [{ before, after, logged }] = await once(worker, 'message');
  await worker.terminate();
  t.strictSame(logged, ['memory was released']);
  t.ok(after <= before / 2, `${before} bytes became ${after}`);
});
