/** Times on objects that lie ahead, since the clock that wrote them was ahead, stop nothing. */

import t from 'tap';
import { propose } from '../../../agents/cluster/autoscaler/measure.ts';
import { msUntilAvailable } from '../../../agents/cluster/common/pods.ts';
import { decideCron } from '../../../agents/cluster/cronjob/decide-cronjob.ts';
import { decideDaemons } from '../../../agents/cluster/daemonset/decide-daemonset.ts';
import { msToDeadline } from '../../../agents/cluster/deployment/conditions.ts';
import { decideBudget } from '../../../agents/cluster/disruption/decide-disruption.ts';
import { decideJob } from '../../../agents/cluster/job/decide-job.ts';
import type { Deployment, Job, Pod } from '../../../agents/common/kinds.ts';
import { sinceMs } from '../../../agents/common/times.ts';
import { atOnce } from '../../../src/lib/event-loop/time-budget.ts';
import { deployment } from './objects.ts';

const NOW = Date.parse('2026-01-01T10:00:30Z');
const AHEAD = '2026-01-02T06:00:00Z';
const SECOND = 1_000;
const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
const metadata = (uid: string) => ({ name: 'a', namespace: 'default', uid });

t.test('stamps: a time that lies ahead counts from when it was first noticed', async (t) => {
  const object = { metadata: metadata('first') };
  t.equal(sinceMs(object, '2026-01-01T09:00:00Z', NOW), NOW - 3_630 * SECOND);
  t.equal(
    sinceMs(object, '2026-01-01T10:00:40Z', NOW),
    NOW + 10 * SECOND,
    'clocks differ a little',
  );
  t.equal(sinceMs(object, AHEAD, NOW), NOW);
  t.equal(sinceMs(object, AHEAD, NOW + SECOND), NOW);
  t.equal(sinceMs(object, AHEAD, NOW - 3_600 * SECOND), NOW - 3_600 * SECOND, 'set back again');
  t.ok(Number.isNaN(sinceMs(object, undefined, NOW)));
});

t.test('stamps: a CronJob that ran in the future runs at the next minute', async (t) => {
  const cronJob = {
    metadata: { ...metadata('cron'), creationTimestamp: '2025-12-31T00:00:00Z' },
    spec: { schedule: '* * * * *', jobTemplate: { spec: { template } } },
    status: { lastScheduleTime: AHEAD, lastSuccessfulTime: AHEAD },
  };
  const before = decideCron(cronJob, [], NOW);
  t.equal(before.start, undefined, 'no run is made up for');
  t.equal(before.lastSuccessfulTime, undefined);
  const next = Date.parse('2026-01-01T10:01:00Z');
  t.equal(decideCron(cronJob, [], next).start?.scheduledMs, next);
});

t.test('stamps: a pod that became ready in the future is available after its time', async (t) => {
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: AHEAD }];
  const pod: Pod = { metadata: metadata('pod'), spec: template.spec, status: { conditions } };
  t.equal(msUntilAvailable(pod, 10, NOW), 10 * SECOND);
  t.equal(msUntilAvailable(pod, 10, NOW + 10 * SECOND), 0);
});

t.test('stamps: an eviction of the future does not hold up others', async (t) => {
  const budget = {
    metadata: metadata('budget'),
    spec: { maxUnavailable: 1, selector: {} },
    status: { disruptedPods: { a: AHEAD } } as never,
  };
  const conditions = [{ type: 'Ready', status: 'True' }];
  const owner = {
    apiVersion: 'apps/v1',
    kind: 'ReplicaSet',
    name: 'x',
    uid: 'u',
    controller: true,
  };
  const pods: Pod[] = [
    {
      metadata: { ...metadata('x'), ownerReferences: [owner] },
      spec: template.spec,
      status: { conditions },
    },
  ];
  const at = (nowMs: number) =>
    atOnce(decideBudget(budget, { pods, scaledAbove: () => ({ uid: 'u', replicas: 1 }), nowMs }))
      .status;
  t.equal(at(NOW).disruptionsAllowed, 0);
  t.equal(at(NOW + 180 * SECOND).disruptionsAllowed, 1);
});

t.test('stamps: a rollout that moved in the future is stuck after its deadline', async (t) => {
  const web: Deployment = deployment('web', { spec: { progressDeadlineSeconds: 60 } });
  web.metadata.uid = 'rollout';
  const conditions = [{ type: 'Progressing', status: 'True', lastUpdateTime: AHEAD }];
  t.equal(msToDeadline(web, conditions, NOW), 60 * SECOND);
  t.equal(msToDeadline(web, conditions, NOW + 60 * SECOND), 0);
});

t.test('stamps: a Job that ended or failed in the future goes on and goes away', async (t) => {
  const job = (uid: string, more: Partial<Job>): Job => ({
    metadata: metadata(uid),
    spec: { template, completions: 1, parallelism: 1, backoffLimit: 6 },
    ...more,
  });
  const ended = job('ended', {
    spec: { template, ttlSecondsAfterFinished: 60 },
    status: { conditions: [{ type: 'Complete', status: 'True', lastTransitionTime: AHEAD }] },
  });
  t.notOk(decideJob(ended, [], NOW).expired);
  t.ok(decideJob(ended, [], NOW + 60 * SECOND).expired);
  const failed: Pod = {
    metadata: metadata('failed-pod'),
    spec: template.spec,
    status: {
      phase: 'Failed',
      containerStatuses: [
        {
          name: 'a',
          image: 'a',
          imageID: '',
          ready: false,
          restartCount: 0,
          state: { terminated: { exitCode: 1, finishedAt: AHEAD } },
        },
      ],
    },
  };
  const failing = job('failing', { status: { startTime: '2026-01-01T09:00:00Z', failed: 1 } });
  t.equal(decideJob(failing, [failed], NOW).create.length, 0);
  t.equal(decideJob(failing, [failed], NOW + 10 * SECOND).create.length, 1);
});

t.test('stamps: a failed daemon pod that was created in the future is replaced', async (t) => {
  const pod: Pod = {
    metadata: { ...metadata('daemon'), creationTimestamp: AHEAD },
    spec: { ...template.spec, nodeName: 'a' },
    status: { phase: 'Failed' },
  };
  const daemonSet = { metadata: metadata('set'), spec: { selector: {}, template } };
  const nodes = [{ metadata: { name: 'a' }, spec: {} }];
  const at = (nowMs: number) => decideDaemons({ daemonSet, nodes, pods: [pod], hash: 'h', nowMs });
  t.equal(at(NOW).againMs, 10 * SECOND);
  t.same(at(NOW + 10 * SECOND).delete, [pod]);
});

t.test('stamps: the load of a pod that started in the future is scaled for', async (t) => {
  const conditions = [{ type: 'Ready', status: 'True', lastTransitionTime: AHEAD }];
  const pod: Pod = {
    metadata: metadata('busy'),
    spec: template.spec,
    status: { phase: 'Running', startTime: AHEAD, conditions },
  };
  const resource = { name: 'cpu', target: { type: 'AverageValue', averageValue: '100m' } };
  const at = (nowMs: number) => {
    const used = { cpu: new Map([['a', 300]]), memory: new Map(), sinceMs: nowMs - 10 * SECOND };
    const figures = new Map([['a', used]]);
    return propose({ type: 'Resource', resource }, { replicas: 1, pods: [pod], figures, nowMs });
  };
  t.match(at(NOW), { kind: 'failed' });
  t.match(at(NOW + 15 * SECOND), { replicas: 3 });
});
