/** Single decisions of the DaemonSet controller. */

import t from 'tap';
import { toleratingPod } from '../../../../agents/cluster/daemonset/daemon-pod.ts';
import { decideDaemons } from '../../../../agents/cluster/daemonset/decide-daemonset.ts';
import type { DaemonSet, Node, Pod } from '../../../../agents/common/kinds.ts';
import { deployment } from '../objects.ts';
import { node, pod } from '../support.ts';

const TAINTED = node('a', { taints: [{ key: 'dedicated', effect: 'NoSchedule' }] });
const SURGE = { maxSurge: 1, maxUnavailable: 0 };

function daemonSetWith(rollingUpdate: object = { maxUnavailable: 1 }): DaemonSet {
  const { selector, template } = deployment('agent').spec;
  const updateStrategy = { type: 'RollingUpdate', rollingUpdate };
  return { metadata: { name: 'agent' }, spec: { selector, template, updateStrategy } };
}

/** A pod named `<hash>-<node>`. */
function daemon(name: string, ready = 'True', phase = 'Running'): Pod {
  const [hash = '', nodeName = ''] = name.split('-');
  const made = pod(name, { nodeName }, { 'controller-revision-hash': hash });
  return { ...made, status: { phase, conditions: [{ type: 'Ready', status: ready }] } };
}

function deleted(one: Pod): Pod {
  return { ...one, metadata: { ...one.metadata, deletionTimestamp: '2026-01-01T00:00:00Z' } };
}

function decide(nodes: readonly Node[], pods: readonly Pod[], rollingUpdate?: object) {
  const daemonSet = daemonSetWith(rollingUpdate);
  const decision = decideDaemons({ daemonSet, nodes, pods, hash: 'new', nowMs: 0 });
  const steps = [
    ...decision.create.map((name) => `+${name}`),
    ...decision.delete.map(({ metadata }) => `-${metadata.name}`),
  ];
  return { steps: steps.join(' '), status: decision.status };
}

t.test('daemonset: only an outdated pod leaves a node with a NoSchedule taint', async (t) => {
  t.equal(decide([TAINTED], [daemon('new-a')]).steps, '');
  t.equal(decide([TAINTED], [daemon('old-a')]).steps, '-old-a');
  t.equal(decide([TAINTED], [daemon('old-a')], SURGE).steps, '-old-a');
  const both = [TAINTED, node('b')];
  t.equal(decide(both, [daemon('old-a'), daemon('new-b', 'False')]).steps, '', 'no room');
  t.equal(decide(both, [daemon('old-a'), daemon('new-b', 'False')], SURGE).steps, '');
  t.equal(decide(both, [deleted(daemon('old-a')), daemon('old-b')]).steps, '-old-b');
});

t.test('daemonset: a bound pod of a missing node is not deleted', async (t) => {
  t.equal(decide([], [daemon('new-a')]).steps, '');
});

t.test('daemonset: maxSurge has no effect with OnDelete', async (t) => {
  const daemonSet = daemonSetWith();
  daemonSet.spec.updateStrategy = { type: 'OnDelete', rollingUpdate: SURGE };
  const pods = [deleted(daemon('old-a'))];
  t.same(decideDaemons({ daemonSet, nodes: [node('a')], pods, hash: 'new', nowMs: 0 }).create, []);
});

t.test('daemonset: which deleted pods delay their successor', async (t) => {
  const nodes = [node('a')];
  t.equal(decide(nodes, [deleted(daemon('new-a'))]).steps, '');
  t.equal(decide(nodes, [deleted(daemon('new-a'))], SURGE).steps, '+a');
  t.equal(decide(nodes, [deleted(daemon('new-a', 'False', 'Failed'))]).steps, '+a');
});

t.test('daemonset: with maxSurge the old pod stays while it is ready and needed', async (t) => {
  const starting = daemon('new-a', 'False');
  const waiting = decide([node('a')], [daemon('old-a'), starting], SURGE);
  t.equal(waiting.steps, '');
  t.equal(waiting.status.updatedNumberScheduled, undefined, 'the rollout is not complete');
  t.equal(decide([node('a')], [daemon('old-a', 'False'), starting], SURGE).steps, '-old-a');
  const failed = daemon('new-a', 'False', 'Failed');
  t.notMatch(decide([node('a')], [daemon('old-a', 'False'), failed], SURGE).steps, /old-a/);
});

t.test('daemonset: its pods tolerate an unreachable node for ever', async (t) => {
  const daemonSet = daemonSetWith();
  const forever = {
    key: 'node.kubernetes.io/unreachable',
    operator: 'Exists',
    effect: 'NoExecute',
  };
  daemonSet.spec.template.spec.tolerations = [{ ...forever, tolerationSeconds: 5 }];
  const { tolerations = [] } = toleratingPod(daemonSet).spec;
  t.strictSame(
    tolerations.filter(({ key }) => key === forever.key),
    [forever],
  );
});
