/** Pod-level resources: what containers take from them, and the order of their resize. */

import t from 'tap';
import type { Container, Pod } from '../../../../../agents/common/kinds.ts';
import { resourceFieldValue } from '../../../../../agents/node/pods/common/downward-api.ts';
import { limitsOf, oomScoreAdj } from '../../../../../agents/node/pods/common/resources.ts';
import { adoptedLimits } from '../../../../../agents/node/pods/containers/resize.ts';
import type { PodRecord } from '../../../../../agents/node/pods/state/record.ts';
import { statusOf } from '../../../../../agents/node/pods/status/pod-status.ts';
import {
  NOW,
  newRecord,
  pod,
  reduceFrom,
  running,
  started,
  summarize,
  withPhase,
} from '../support/records.ts';
import { fields } from '../support/volumes.ts';

const MIB = 2 ** 20;
const main = { name: 'main', image: 'app:1' };
const restarting = {
  ...main,
  resizePolicy: [{ resourceName: 'memory', restartPolicy: 'RestartContainer' }],
};
const limited = { ...restarting, resources: { limits: { memory: '32Mi' } } };

const sized = (memory: string, container: Container = main): Pod =>
  pod({ containers: [container], resources: { requests: { memory }, limits: { memory } } });

function runningAs(of: Pod, limits = limitsOf(of.spec.containers[0] ?? main, of.spec)): PodRecord {
  return { ...withPhase(started(of), 'main', running(), { limits }), initialized: true };
}

const resizeTo = (record: PodRecord, to: Pod) =>
  reduceFrom(record, { kind: 'pod-changed', pod: to });
const stepsOf = ({ actions }: ReturnType<typeof reduceFrom>) =>
  summarize(actions).filter((step) => step !== 'save-checkpoint' && step !== 'refresh-volumes');

/** The allocated and the actual memory, and the condition PodResizeInProgress. */
function shown(record: PodRecord) {
  const status = statusOf(record, { node: { hostIPs: [] }, previous: undefined }, NOW);
  const progress = status.conditions?.find(({ type }) => type === 'PodResizeInProgress');
  const actual = status.resources?.limits?.['memory'];
  return [status.allocatedResources?.['memory'], actual, progress && (progress.message ?? 'yes')];
}

t.test(
  "pod resources: a container without a limit has the pod's, also in the downward API",
  async (t) => {
    const of = pod({ resources: { limits: { cpu: '500m', memory: '64Mi' } } });
    t.strictSame(limitsOf(main, of.spec), {
      cpuShares: 512,
      cpuQuotaUs: 50_000,
      memoryBytes: 64 * MIB,
    });
    t.equal(limitsOf(limited, of.spec).memoryBytes, 32 * MIB);
    const value = (resource: string, spec: Container) =>
      resourceFieldValue(fields(of), { resource, divisor: '1Mi' }, spec);
    t.strictSame(
      [
        value('limits.memory', main),
        value('limits.memory', limited),
        value('requests.memory', main),
      ],
      ['64', '32', '0'],
    );
  },
);

t.test(
  "pod resources: containers share the pod's memory request in their OOM scores",
  async (t) => {
    const asking = { name: 'asking', resources: { requests: { memory: '100Mi' } } };
    const of = pod({ containers: [main, asking], resources: { requests: { memory: '500Mi' } } });
    const node = { memoryBytes: 1000 * MIB, oomScoreMin: -1000 };
    t.strictSame([oomScoreAdj(of, main, node), oomScoreAdj(of, asking, node)], [800, 700]);
  },
);

t.test("resize: the pod's cgroup follows its containers, and the status the cgroup", async (t) => {
  const begun = resizeTo(runningAs(sized('128Mi')), sized('64Mi'));
  t.strictSame(stepsOf(begun), ['resize-container main']);
  const limits = limitsOf(main, sized('64Mi').spec);
  const last = reduceFrom(begun.record, {
    kind: 'resize-finished',
    name: 'main',
    id: 'c1',
    limits,
  });
  t.strictSame(stepsOf(last), ['resize-pod']);
  t.strictSame(shown(last.record), ['64Mi', '128Mi', 'yes']);
  const failed = reduceFrom(last.record, { kind: 'pod-resized', failure: 'in use' });
  t.strictSame([stepsOf(failed), shown(failed.record)], [[], ['64Mi', '128Mi', 'in use']]);
  const again = reduceFrom(failed.record, { kind: 'sync' }, failed.wakeAtMs);
  t.strictSame(stepsOf(again), ['resize-pod']);
  const done = reduceFrom(again.record, { kind: 'pod-resized' });
  t.strictSame(stepsOf(done), ['event ResizeCompleted']);
  t.strictSame(shown(done.record), ['64Mi', '64Mi', undefined]);
});

t.test('resize: one that arrives during another is applied after it', async (t) => {
  const first = resizeTo(runningAs(sized('128Mi', limited)), sized('64Mi', limited));
  t.strictSame(stepsOf(first), ['resize-pod'], 'a container with its own limit is left alone');
  const second = resizeTo(first.record, sized('256Mi', limited));
  t.strictSame(stepsOf(second), []);
  const next = reduceFrom(second.record, { kind: 'pod-resized' });
  t.strictSame([stepsOf(next), shown(next.record)], [['resize-pod'], ['256Mi', '64Mi', 'yes']]);
});

t.test(
  "resize: resizePolicy applies to the pod's limit, but an upgrade restarts nothing",
  async (t) => {
    const before = sized('128Mi', restarting);
    t.strictSame(stepsOf(resizeTo(runningAs(before), sized('64Mi', restarting))), [
      'stop-container main',
    ]);
    const unlimited = runningAs(before, limitsOf(restarting));
    t.strictSame(stepsOf(reduceFrom(unlimited, { kind: 'sync' })), ['resize-container main']);
  },
);

t.test(
  'resize: a new agent goes on with the one that the status shows as unfinished',
  async (t) => {
    const withStatus = (memory: string) =>
      newRecord({ ...sized('64Mi'), status: { resources: sized(memory).spec.resources } }, NOW);
    t.strictSame(shown(withStatus('128Mi')), ['64Mi', '128Mi', 'yes']);
    t.strictSame(shown(withStatus('64Mi')), ['64Mi', '64Mi', undefined]);
  },
);

const requesting = (memory: string, container: Container = restarting): Pod =>
  pod({ containers: [{ ...container, resources: { requests: { memory } } }] });

t.test('resize: resizePolicy applies to a change of the memory request alone', async (t) => {
  const stopping = resizeTo(runningAs(requesting('32Mi')), requesting('64Mi'));
  t.strictSame(stepsOf(stopping), ['stop-container main']);
  const status = statusOf(stopping.record, { node: { hostIPs: [] }, previous: undefined }, NOW);
  t.has(status.containerStatuses?.[0], {
    allocatedResources: { memory: '64Mi' },
    resources: { requests: { memory: '32Mi' } },
  });
  const inPlace = resizeTo(runningAs(requesting('32Mi', main)), requesting('64Mi', main));
  t.strictSame(stepsOf(inPlace), ['resize-container main']);
});

t.test('resize: an adopted container restarts for its request only during a resize', async (t) => {
  const resources = { requests: { memory: '32Mi' } };
  const status = { ...main, imageID: '', ready: true, restartCount: 0, resources };
  const stepsWith = (type: string) => {
    const of = { ...requesting('64Mi'), status: { conditions: [{ type, status: 'True' }] } };
    const limits = adoptedLimits(of, { name: 'main', limits: limitsOf(main) }, status);
    return stepsOf(reduceFrom(runningAs(of, limits), { kind: 'sync' }));
  };
  t.strictSame(stepsWith('Ready'), []);
  t.strictSame(stepsWith('PodResizeInProgress'), ['stop-container main']);
});
