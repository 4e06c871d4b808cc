import t from 'tap';
import { deadlineOf } from '../../../agents/cluster/job/outcome.ts';

const jobOf = (uid: string, startTime: string) => ({
  metadata: { name: 'job', uid },
  spec: { activeDeadlineSeconds: 60, template: { spec: { containers: [] } } },
  status: { startTime },
});

t.test('times: setting the clock does not use up a deadline', async (t) => {
  const job = jobOf('unset', '1970-01-01T00:00:10Z');
  const rightMs = Date.UTC(2027, 0);
  t.equal(deadlineOf(job, 20_000), 70_000, 'before the clock is set');
  t.equal(deadlineOf(job, rightMs), rightMs + 60_000);
  t.equal(deadlineOf(job, rightMs + 90_000), rightMs + 60_000, 'it begins anew only once');
});

t.test('times: a deadline outlasts a boot in 1970', async (t) => {
  const job = jobOf('set', '2027-01-01T00:00:00Z');
  t.equal(deadlineOf(job, 5000), 65_000);
  t.equal(deadlineOf(job, Date.UTC(2027, 0, 1, 0, 0, 30)), Date.UTC(2027, 0, 1, 0, 1));
});
