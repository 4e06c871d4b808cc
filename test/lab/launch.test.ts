import t from 'tap';
import { waitFor } from '../../src/lab/launch.ts';
import { identify } from '../../src/lab/processes.ts';
import { invariant } from '../../src/lib/invariant.ts';

const own = await identify(process.pid);
invariant(own !== undefined, 'this process runs');
const waiting = { what: 'dockerd', logFile: '/dev/null', process: own };
const never = () => new Promise<boolean>(() => {});

t.test('lab: a readiness probe without an answer is repeated', async (t) => {
  let probes = 0;
  await waitFor({ ...waiting, deadlineMs: 2000 }, async () => ++probes > 1 || never());
  t.equal(probes, 2);
});

t.test('lab: probes without an answer end at the deadline', async (t) => {
  await t.rejects(waitFor({ ...waiting, deadlineMs: 100 }, never), {
    code: 'command-failed',
    message: 'dockerd is not ready after 0.1 s',
  });
});
