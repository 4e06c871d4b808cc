/** When an object of a Bundle is ready, and when a site keeps a release or returns from it. */

import t from 'tap';
import { whyUnready } from '../../../../../src/extension/releases/health.ts';
import {
  assess,
  type Observation,
} from '../../../../../src/features/fleet/cluster/bundles/decide-bundle.ts';
import type {
  BundleProgress,
  Release,
} from '../../../../../src/features/fleet/kinds/site-bundle.ts';
import { UPGRADE_RULES } from '../../../../../src/features/maintenance/kinds/upgrade-health.ts';

const says = (type: string, status = 'True', reason = '') => ({
  conditions: [{ type, status, reason, observedGeneration: 2 }],
});
const ON_DELETE = { updateStrategy: { type: 'OnDelete' } };
const DAEMONS = { desiredNumberScheduled: 1, numberAvailable: 1 };

const OBJECTS: readonly [resource: string, status: object, verdict: string, spec?: object][] = [
  ['apps/statefulsets', { updatedReplicas: 1 }, 'unready'],
  ['apps/statefulsets', { availableReplicas: 1 }, 'ready', ON_DELETE],
  ['apps/daemonsets', DAEMONS, 'unready'],
  ['apps/daemonsets', DAEMONS, 'ready', ON_DELETE],
  ['apps/replicasets', { availableReplicas: 1 }, 'unready', { replicas: 2 }],
  ['core/pods', { phase: 'Running' }, 'unready'],
  ['core/pods', { phase: 'Running', ...says('Ready') }, 'ready'],
  ['core/pods', { phase: 'Succeeded' }, 'ready'],
  ['core/pods', { phase: 'Failed' }, 'failed'],
  ['batch/jobs', {}, 'unready'],
  ['batch/jobs', {}, 'ready', { suspend: true }],
  ['batch/jobs', says('Failed'), 'failed'],
  ['helm.cattle.io/helmcharts', says('Healthy'), 'ready'],
  ['helm.cattle.io/helmcharts', says('Healthy', 'False', 'Interrupted'), 'unready'],
  ['helm.cattle.io/helmcharts', says('Healthy', 'False', 'UpgradeFailed'), 'failed'],
  ['skein.io/upgrades', { phase: 'Staging', ...says('Healthy') }, 'unready'],
  ['skein.io/upgrades', { phase: 'Soaking', ...says('Healthy') }, 'ready'],
  ['skein.io/upgrades', { phase: 'Soaking', ...says('Healthy', 'False') }, 'failed'],
  ['skein.io/upgrades', { phase: 'Completed' }, 'unready'],
  ['helm.cattle.io/helmcharts', says('Healthy', 'False', 'ObjectFailed'), 'failed'],
  ['helm.cattle.io/helmcharts', says('Healthy', 'Unknown', 'Empty'), 'failed'],
  ['skein.io/backupschedules', says('Healthy', 'Unknown'), 'ready'],
  ['skein.io/backupschedules', says('Healthy', 'False'), 'unready'],
  ['core/persistentvolumeclaims', { phase: 'Bound' }, 'ready'],
  ['core/persistentvolumeclaims', { phase: 'Pending' }, 'unready'],
  ['core/persistentvolumeclaims', { phase: 'Lost' }, 'unready'],
  ['example.com/tills', says('Stalled', 'False'), 'ready'],
];

t.test('bundles: each kind is ready, unready or failed by its own rule', async (t) => {
  for (const [resource, status, expected, spec = {}] of OBJECTS) {
    const metadata = { name: 'web', generation: 2 };
    const object = { metadata, spec, status: { observedGeneration: 2, ...status } };
    const why = whyUnready(`/${resource}/`, object, { ownRules: UPGRADE_RULES });
    const verdict = why?.isFinal ? 'failed' : why ? 'unready' : 'ready';
    t.equal(verdict, expected, `${resource} ${JSON.stringify([spec, status])}`);
  }
  const metadata = { name: 'web', deletionTimestamp: 'now' };
  t.equal(whyUnready('/core/secrets/', { metadata })?.message, 'it is being deleted');
});

t.test('bundles: a pause at the site is named as the cause', async (t) => {
  const metadata = { namespace: 'shop', name: 'web', generation: 1 };
  const paused = {
    metadata,
    spec: { paused: true, replicas: 1 },
    status: { observedGeneration: 1 },
  };
  t.match(whyUnready('/apps/deployments/', paused), {
    message: 'kubectl rollout resume -n shop deploy/web',
  });
  const annotations = { 'helmcharts.helm.cattle.io/unmanaged': '' };
  t.match(whyUnready('/helm.cattle.io/helmcharts/', { metadata: { ...metadata, annotations } }), {
    message: 'unmanaged',
  });
});

const release = (revision: string) => ({ revision, deadlineSeconds: 600 }) as Release;
const [V1, V2] = [release('v1'), release('v2')];
const TRYING: BundleProgress = {
  phase: 'Applying',
  applied: V2,
  lastGood: V1,
  formerRevision: 'v0',
};
const SETTLED: BundleProgress = {
  phase: 'Settled',
  applied: V2,
  lastGood: V2,
  formerRevision: 'v1',
};
const ready = (seconds: number): Observation => ({
  trouble: undefined,
  readyMs: seconds * 1000,
  unreadyMs: 0,
});
const unready = (seconds: number, isFinal = false): Observation => ({
  trouble: { reason: 'NotReady', message: '', remedy: '', isFinal },
  readyMs: 0,
  unreadyMs: seconds * 1000,
});

/** The outcome is the state, then the applied revision, the last good one and the one before. */
const RELEASES: Record<string, readonly [BundleProgress, Observation, outcome: string]> = {
  'just ready': [TRYING, ready(9), 'Progressing v2 v1 v0'],
  'ready for long enough': [TRYING, ready(10), 'Ready v2 v2 v1'],
  'before the deadline': [TRYING, unready(599), 'Progressing v2 v1 v0'],
  'at the deadline': [TRYING, unready(600), 'Failed v1 v1 v0'],
  'waiting will not help': [TRYING, unready(0, true), 'Failed v1 v1 v0'],
  'it is to be kept': [
    { ...TRYING, applied: { ...V2, keepFailed: true } },
    unready(600),
    'Failed v2 v1 v0',
  ],
  'it is the first': [{ phase: 'Applying', applied: V2 }, unready(600), 'Failed v2'],
  'a pod of a good one restarts': [SETTLED, unready(29), 'Progressing v2 v2 v1'],
  'it stays away': [SETTLED, unready(30), 'Degraded v2 v2 v1'],
  'it is back': [SETTLED, ready(0), 'Ready v2 v2 v1'],
};

t.test(
  'bundles: a release is good once it stays ready, and only a new one is given up',
  async (t) => {
    for (const [name, [progress, seen, expected]] of Object.entries(RELEASES)) {
      const { verdict, changes } = assess(progress.applied ?? V2, progress, seen);
      const { applied, lastGood, formerRevision } = { ...progress, ...changes };
      const words = [verdict.state, applied?.revision, lastGood?.revision, formerRevision];
      t.equal(words.join(' ').trim(), expected, name);
    }
  },
);

t.test('bundles: the time that a release has used is recorded for the next leader', async (t) => {
  const recordAt = (seconds: number) => assess(V2, TRYING, unready(seconds)).changes.unreadySeconds;
  t.strictSame([29, 30, 75].map(recordAt), [undefined, 30, 60]);
});

t.test(
  'bundles: that a site was unready before a release is kept as long as its failure',
  async (t) => {
    const remembered = (more: object) => {
      const progress = { ...SETTLED, wasUnready: true, ...more };
      return { ...progress, ...assess(V2, progress, ready(0)).changes }.wasUnready;
    };
    t.strictSame([{}, { failure: { release: release('v3') } }].map(remembered), [undefined, true]);
  },
);
