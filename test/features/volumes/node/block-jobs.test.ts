import t from 'tap';
import { endJob } from '../../../../src/features/volumes/node/block-jobs.ts';

/** A daemon with one job, which concludes when it has been cancelled `cancelsNeeded` times. */
function daemonWithJob(cancelsNeeded: number) {
  const state = { cancelsNeeded, hasJob: true };
  async function execute<T>(command: string): Promise<T> {
    const status = state.cancelsNeeded > 0 ? 'aborting' : 'concluded';
    if (command === 'query-jobs') return (state.hasJob ? [{ id: 'backup', status }] : []) as T;
    if (command === 'block-job-cancel') state.cancelsNeeded--;
    else if (command === 'job-dismiss' && status === 'concluded') state.hasJob = false;
    else throw new Error(`${command} is refused`);
    return undefined as T;
  }
  return { state, execute };
}

t.test('block jobs: a job that ends just at the limit is dismissed', async (t) => {
  const daemon = daemonWithJob(2);
  await endJob(daemon, 200);
  t.notOk(daemon.state.hasJob);
});

t.test('block jobs: a job that outlasts the limit stays for the next attempt', async (t) => {
  const daemon = daemonWithJob(3);
  await t.rejects(endJob(daemon, 200), /has not ended 0.2 s after it was cancelled/);
  t.ok(daemon.state.hasJob);
  await endJob(daemon, 200);
  t.notOk(daemon.state.hasJob);
});
