import t from 'tap';
import { decideCron } from '../../../../agents/cluster/cronjob/decide-cronjob.ts';
import type { CronJob, Job } from '../../../../agents/common/kinds.ts';
import { TestCluster } from '../support.ts';

const at = (time: string) => Date.parse(`2026-01-01T${time}Z`);
const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };

function cronJob(spec: Partial<CronJob['spec']> = {}, status: CronJob['status'] = {}): CronJob {
  return {
    metadata: { name: 'tick', namespace: 'default', creationTimestamp: '2026-01-01T10:00:30Z' },
    spec: { schedule: '*/5 * * * *', jobTemplate: { spec: { template } }, ...spec },
    status,
  };
}

function ofMinute(time: string, end?: 'Complete' | 'Failed'): Job {
  const conditions = end === undefined ? [] : [{ type: end, status: 'True' }];
  const name = `tick-${at(time) / 60_000}`;
  const startTime = `2026-01-01T${time}Z`;
  return { metadata: { name, uid: time }, spec: { template }, status: { startTime, conditions } };
}

t.test('cronjob: a run starts on schedule, and of several missed ones the last', async (t) => {
  const idle = decideCron(cronJob(), [], at('10:04:00'));
  t.equal(idle.start, undefined);
  t.equal(idle.againMs, 60_000);
  const due = decideCron(cronJob(), [], at('10:05:00'));
  t.equal(due.start?.job.metadata.name, `tick-${at('10:05:00') / 60_000}`);
  t.equal(decideCron(cronJob(), [], at('11:02:00')).start?.scheduledMs, at('11:00:00'));
  const served = cronJob({}, { lastScheduleTime: '2026-01-01T11:00:00Z' });
  t.equal(decideCron(served, [], at('11:02:00')).start, undefined);
  const strict = cronJob({ startingDeadlineSeconds: 60 });
  t.equal(decideCron(strict, [], at('11:02:00')).start, undefined, 'too late for it');
  t.equal(decideCron(cronJob({ suspend: true }), [], at('10:05:00')).start, undefined);
});

t.test('cronjob: concurrencyPolicy Allow, Forbid and Replace', async (t) => {
  const running = [ofMinute('10:05:00')];
  const decide = (concurrencyPolicy: string) => {
    const status = { lastScheduleTime: '2026-01-01T10:05:00Z', active: [{ uid: '10:05:00' }] };
    return decideCron(cronJob({ concurrencyPolicy }, status), running, at('10:10:00'));
  };
  t.ok(decide('Allow').start);
  t.same(decide('Allow').delete, []);
  t.equal(decide('Forbid').start, undefined);
  t.ok(decide('Replace').start);
  t.same(decide('Replace').delete, running);
});

t.test('cronjob: a Job that was made by hand is neither waited for nor replaced', async (t) => {
  const manual = [{ ...ofMinute('10:01:00'), metadata: { name: 'manual', uid: 'manual' } }];
  for (const concurrencyPolicy of ['Forbid', 'Replace']) {
    const decision = decideCron(cronJob({ concurrencyPolicy }), manual, at('10:05:00'));
    t.match(decision, { start: Object, delete: { length: 0 }, active: { length: 0 } });
  }
});

t.test('cronjob: a run whose Job is not in the status yet stays due', async (t) => {
  const replacing = cronJob({ concurrencyPolicy: 'Replace' });
  const decision = decideCron(replacing, [ofMinute('10:05:00')], at('10:05:01'));
  t.match(decision, { start: { scheduledMs: at('10:05:00') }, delete: { length: 0 } });
});

t.test('cronjob: the scheduled time is annotated in the time zone of the CronJob', async (t) => {
  const annotated = (timeZone?: string) =>
    decideCron(cronJob({ timeZone }), [], at('10:05:00')).start?.job.metadata.annotations?.[
      'batch.kubernetes.io/cronjob-scheduled-timestamp'
    ];
  t.equal(annotated(), '2026-01-01T10:05:00Z');
  t.equal(annotated('Europe/London'), '2026-01-01T10:05:00Z');
  t.equal(annotated('Asia/Tokyo'), '2026-01-01T19:05:00+09:00');
  t.equal(annotated('America/St_Johns'), '2026-01-01T06:35:00-03:30');
});

t.test('cronjob: keeps three successful Jobs and one failed', async (t) => {
  const minutes = ['10:05:00', '10:10:00', '10:15:00', '10:20:00', '10:25:00'];
  const jobs = minutes.map((time) => ofMinute(time, 'Complete'));
  const failed = [ofMinute('10:30:00', 'Failed'), ofMinute('10:35:00', 'Failed')];
  const decision = decideCron(cronJob({ suspend: true }), [...jobs, ...failed], at('10:36:00'));
  t.same(decision.delete, [jobs[0], jobs[1], failed[0]]);
});

t.test('cronjob: creates one Job per scheduled time, across leaders', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('cronjob');
  const { metadata, spec } = cronJob({ schedule: '@every 10s' });
  const { creationTimestamp: _none, ...meta } = metadata;
  await cluster.client.create('CronJob', { metadata: meta, spec });
  await cluster.until('the first runs', () => cluster.list('Job').length === 1);
  await cluster.lead('cronjob');
  await cluster.pass(5000);
  t.equal(cluster.list('Job').length, 1);
  t.match(cluster.list('CronJob')[0]?.status, { active: [{ kind: 'Job' }] });
  t.match(cluster.list('Job')[0]?.metadata.ownerReferences, [{ kind: 'CronJob', name: 'tick' }]);
});

t.test('cronjob: a Job that was deleted while it ran is reported as missing', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.lead('cronjob');
  const { metadata, spec } = cronJob({ schedule: '@every 20s' });
  const { creationTimestamp: _none, ...meta } = metadata;
  await cluster.client.create('CronJob', { metadata: meta, spec });
  const noted = () => cluster.list('CronJob')[0]?.status?.active?.[0]?.name;
  await cluster.until('a Job runs', () => noted() !== undefined);
  const name = noted() ?? '';
  const options = { propagationPolicy: 'Background' } as const;
  await cluster.client.delete('Job', { namespace: 'default', name }, options);
  const told = () => cluster.list('Event').filter(({ reason }) => reason === 'MissingJob');
  await cluster.until('told', () => told().length > 0);
  t.match(told()[0], { type: 'Normal', message: `Active job went missing: ${name}` });
});
