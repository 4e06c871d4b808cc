import t from 'tap';
import { runInWorker, startWorker } from '../../../src/lib/event-loop/worker-thread.ts';

const program = (code: string) =>
  new URL(
    `data:text/javascript,import { parentPort, workerData } from 'node:worker_threads'; ${code}`,
  );

t.test('worker thread: the first message is the result, and the thread is ended', async (t) => {
  // The file would not end if this thread ran on.
  const endless = program('parentPort.postMessage(workerData + 1); for (;;);');
  t.equal(await runInWorker(endless, { workerData: 1 }), 2);
});

t.test('worker thread: an error, an exit, the memory limit and the signal reject', async (t) => {
  await t.rejects(runInWorker(program('throw new Error("broken")'), {}), /broken/);
  await t.rejects(runInWorker(program('process.exit(3)'), { name: 'consensus' }), {
    message: 'the consensus thread ended with code 3',
  });
  const greedy = program(
    'const all = []; while (all.length < 5e3) all.push(new Array(1e4).fill(0))',
  );
  await t.rejects(runInWorker(greedy, { memoryMbMax: 16 }), { code: 'ERR_WORKER_OUT_OF_MEMORY' });
  await t.rejects(runInWorker(program('for (;;);'), {}, AbortSignal.timeout(1)), {
    name: 'TimeoutError',
  });
});

t.test('worker thread: a failure is reported once, and a stop is none', async (t) => {
  const failures: unknown[] = [];
  const failed = Promise.withResolvers<void>();
  const onFailure = (error: unknown) => failed.resolve(void failures.push(error));
  const broken = startWorker(program('throw new Error("broken")'), {}, { onFailure });
  await failed.promise;
  await broken.stop();
  await startWorker(program('for (;;);'), {}, { onFailure }).stop();
  t.strictSame(failures.map(String), ['Error: broken']);
});
