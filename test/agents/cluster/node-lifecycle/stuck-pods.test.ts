import t from 'tap';
import { stuckPodLeavesInMs } from '../../../../agents/cluster/node-lifecycle/stuck-pods.ts';
import type { Job, Node, Pod } from '../../../../agents/common/kinds.ts';

const TAINTED = '2030-01-01T00:01:00Z';
const NOT_READY = 'node.kubernetes.io/not-ready';

function nodeWith(ready: string, key: string, effects: string[], isImpaired: boolean): Node {
  const impaired = isImpaired ? [{ type: 'Impaired', status: 'True' }] : [];
  return {
    metadata: { name: 'n1' },
    spec: { taints: effects.map((effect) => ({ key, effect, timeAdded: TAINTED })) },
    status: { conditions: [{ type: 'Ready', status: ready }, ...impaired] },
  };
}

const CLOSED = nodeWith('True', NOT_READY, ['NoSchedule'], true);
const lost = (...effects: string[]) =>
  nodeWith('Unknown', 'node.kubernetes.io/unreachable', effects, false);

function podOf(kind: string | undefined, more: Partial<Pod> = {}): Pod {
  const owners = kind ? [{ apiVersion: 'v1', kind, name: 'o', uid: 'o', controller: true }] : [];
  const metadata = {
    name: 'p',
    creationTimestamp: '2030-01-01T00:00:58Z',
    ownerReferences: owners,
  };
  return { metadata, spec: { containers: [] }, ...more };
}

const leavesInMs = (pod: Pod, node = CLOSED, { job = {}, restartGraceMs = 0 } = {}) =>
  stuckPodLeavesInMs(pod, node, {
    nowMs: Date.parse(TAINTED),
    restartGraceMs,
    defaultTolerationSeconds: 300,
    jobOf: () => job as Job,
  });

t.test('stuck pods: the wait depends on what is known of the node', async (t) => {
  const [pod, evicting] = [podOf('ReplicaSet'), lost('NoSchedule', 'NoExecute')];
  t.equal(leavesInMs(pod), 4000);
  t.equal(leavesInMs(pod, evicting), 15_000);
  t.equal(leavesInMs(pod, evicting, { restartGraceMs: 30_000 }), 30_000, 'after an orderly stop');
  t.equal(leavesInMs(pod, lost('NoSchedule')), Infinity, 'while evictions are held back');
  t.equal(leavesInMs(pod, nodeWith('True', NOT_READY, [], true)), Infinity, 'only named');
});

t.test(
  'stuck pods: a pod stays if its deletion would lose something or gain nothing',
  async (t) => {
    const container = { name: 'c', image: 'i', imageID: '', ready: false, restartCount: 0 };
    const pending = (state: object) => ({
      status: { phase: 'Pending', initContainerStatuses: [{ ...container, ...state }] },
    });
    const waiting = { state: { waiting: {} } };
    const tolerations = [{ key: NOT_READY, operator: 'Exists', tolerationSeconds: 600 }];
    t.equal(leavesInMs(podOf('ReplicaSet', pending(waiting))), 4000);
    const staying = {
      'no controller': podOf(undefined),
      'a DaemonSet': podOf('DaemonSet'),
      running: podOf('ReplicaSet', { status: { phase: 'Running' } }),
      'an init container runs': podOf('ReplicaSet', pending({ state: { running: {} } })),
      'an init container has run': podOf(
        'ReplicaSet',
        pending({ ...waiting, lastState: { terminated: { exitCode: 1 } } }),
      ),
      'a toleration of its own': podOf('ReplicaSet', { spec: { containers: [], tolerations } }),
    };
    for (const [why, pod] of Object.entries(staying)) t.equal(leavesInMs(pod), Infinity, why);
  },
);

t.test('stuck pods: the deletion never makes a Job fail', async (t) => {
  const inJob = (spec: object, status = {}) =>
    leavesInMs(podOf('Job'), CLOSED, { job: { spec, status } });
  t.equal(inJob({ backoffLimit: 1 }, { active: 1 }), 4000);
  t.equal(inJob({ backoffLimit: 0 }), Infinity);
  t.equal(inJob({ backoffLimit: 3 }, { active: 2, failed: 2 }), Infinity);
  t.equal(inJob({ backoffLimit: 6, podFailurePolicy: { rules: [] } }), Infinity);
  t.equal(inJob({ backoffLimit: 1000, backoffLimitPerIndex: 1 }), Infinity);
});
