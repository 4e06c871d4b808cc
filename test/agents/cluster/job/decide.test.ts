/** Single decisions of the Job controller. */

import t from 'tap';
import { decideJob } from '../../../../agents/cluster/job/decide-job.ts';
import { jobPod, TRACKING } from '../../../../agents/cluster/job/job-pod.ts';
import type { Job, Pod } from '../../../../agents/common/kinds.ts';
import { pod } from '../support.ts';

const at = (time: string) => `2026-01-01T${time}:00Z`;
const NOW = Date.parse(at('12:00'));

function job(spec: Partial<Job['spec']>, status: Job['status'] = {}): Job {
  return {
    metadata: { name: 'work' },
    spec: { template: { spec: pod('x').spec }, ...spec },
    status,
  };
}

function worker(name: string, readySince = '11:00', more: Partial<Pod['metadata']> = {}): Pod {
  const { metadata, spec } = pod(name, { nodeName: 'a' });
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: at(readySince) }];
  const status = { phase: 'Running', conditions };
  return { metadata: { ...metadata, finalizers: [TRACKING], ...more }, spec, status };
}

function stopped(given: Job, pods: readonly Pod[]): string[] {
  const decision = decideJob(given, pods, NOW);
  return [...decision.delete, ...decision.discard].map(({ metadata }) => metadata.name);
}

t.test('job: a lower parallelism stops the pod that has worked least', async (t) => {
  const pods = [worker('old', '09:00'), worker('young', '11:00')];
  t.strictSame(stopped(job({ parallelism: 1 }), pods), ['young']);
  t.strictSame(stopped(job({ parallelism: 1 }), pods.toReversed()), ['young']);
});

t.test('job: after the first success of a work queue, its other pods finish', async (t) => {
  t.strictSame(stopped(job({ parallelism: 1 }, { succeeded: 1 }), [worker('a'), worker('b')]), []);
});

t.test('job: a finished Job deletes no pod', async (t) => {
  const conditions = [{ type: 'Complete', status: 'True' }];
  t.strictSame(stopped(job({}, { conditions }), [worker('a')]), []);
});

t.test('job: a deleted pod fails at once, unless its replacement waits for its end', async (t) => {
  const leaving = worker('a', '11:00', { deletionTimestamp: at('12:01') });
  const failed = (podReplacementPolicy: string) =>
    decideJob(job({ podReplacementPolicy }), [leaving], NOW).status.uncountedTerminatedPods?.failed;
  t.strictSame(failed('TerminatingOrFailed'), ['uid-a']);
  t.equal(failed('Failed'), undefined);
});

t.test('job: the deadline does not apply to a suspended Job', async (t) => {
  const suspended = job({ suspend: true, activeDeadlineSeconds: 60 }, { startTime: at('11:00') });
  t.match(decideJob(suspended, [], NOW).status.conditions, [{ type: 'Suspended' }]);
});

t.test('job: failed indexes come before the success policy once all have ended', async (t) => {
  const successPolicy = { rules: [{ succeededCount: 1 }] };
  const ended = job(
    { completionMode: 'Indexed', completions: 2, backoffLimitPerIndex: 0, successPolicy },
    { completedIndexes: '0', failedIndexes: '1' },
  );
  t.match(decideJob(ended, [], NOW).status.conditions, [{ reason: 'FailedIndexes' }]);
});

t.test("job: an index sets the hostname, and keeps the template's own variable", async (t) => {
  const env = [{ name: 'JOB_COMPLETION_INDEX', value: 'own' }];
  const template = { spec: { hostname: 'all', containers: [{ name: 'main', env }] } };
  const { spec } = jobPod(job({ template }), 3);
  t.equal(spec.hostname, 'work-3');
  t.strictSame(spec.containers[0]?.env, env);
});
