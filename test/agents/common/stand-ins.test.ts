import t from 'tap';
import { placesOf, servingPod } from '../../../agents/cluster/common/places.ts';
import type { Deployment, Pod } from '../../../agents/common/kinds.ts';
import { type NoStandIn, STANDS_IN_FOR, whyNoStandIn } from '../../../agents/common/stand-ins.ts';
import { TAINT_NOT_READY, TAINT_UNREACHABLE } from '../../../agents/common/taints.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import { deployment } from '../cluster/objects.ts';
import { pod } from '../cluster/support.ts';

type Case = {
  readonly isOn?: boolean;
  readonly owner?: string;
  readonly parent?: string;
  readonly strategy?: Deployment['spec']['strategy'];
  readonly ofDeployment?: Record<string, string>;
  readonly ofPod?: Record<string, string>;
  readonly template?: Partial<Pod['spec']>;
  /** What admission has added to the pod. */
  readonly admitted?: Partial<Pod['spec']>;
};

const ownedBy = (kind: string) => [
  { apiVersion: 'apps/v1', kind, name: 'web', uid: kind, controller: true },
];
const MODES: Record<string, string[]> = {
  once: ['ReadWriteOnce'],
  shared: ['ReadWriteMany'],
  folder: ['ReadWriteMany'],
};
const tolerating = (key: string, tolerationSeconds?: number) => ({
  tolerations: [{ key, operator: 'Exists', effect: 'NoExecute', tolerationSeconds }],
});
const mounting = (source: object): Case => ({ template: { volumes: [{ name: 'v', ...source }] } });
const claiming = (claimName: string) => mounting({ persistentVolumeClaim: { claimName } });

function verdict(given: Case): NoStandIn | undefined {
  const { spec } = deployment('web', { spec: { strategy: given.strategy } });
  const template = { ...spec.template, spec: { ...spec.template.spec, ...given.template } };
  const ownerReferences = ownedBy(given.owner ?? 'ReplicaSet');
  const metadata = { name: 'web-1', ownerReferences, annotations: given.ofPod ?? {} };
  const admitted = { ...tolerating(TAINT_UNREACHABLE, 300), ...template.spec, ...given.admitted };
  return whyNoStandIn(
    { metadata, spec: admitted },
    {
      isOn: given.isOn ?? true,
      replicaSet: (_, name) => ({
        metadata: {
          name,
          uid: 'ReplicaSet',
          ownerReferences: ownedBy(given.parent ?? 'Deployment'),
        },
        spec: { selector: spec.selector, template },
      }),
      deployment: (_, name) => ({
        metadata: { name, uid: 'Deployment', annotations: given.ofDeployment ?? {} },
        spec,
      }),
      claim: (_, name) => MODES[name] && { spec: { accessModes: MODES[name], volumeName: name } },
      volume: (name) => ({ spec: name === 'folder' ? { hostPath: { path: '/data' } } : {} }),
    },
  );
}

const OFF = { 'skein.io/stand-ins': 'off' };
const CASES: readonly (readonly [string, Case, NoStandIn | undefined])[] = [
  ['an ordinary Deployment', {}, undefined],
  ['the setting', { isOn: false }, 'setting'],
  ['a Job', { owner: 'Job' }, 'no-deployment'],
  ['a StatefulSet', { owner: 'StatefulSet' }, 'no-deployment'],
  ['a ReplicaSet of another controller', { parent: 'Rollout' }, 'no-deployment'],
  ['the annotation on the Deployment', { ofDeployment: OFF }, 'annotation'],
  ['the annotation on the pod', { ofPod: OFF }, 'annotation'],
  ['the annotation with on', { ofPod: { 'skein.io/stand-ins': 'on' } }, undefined],
  ['Recreate', { strategy: { type: 'Recreate' } }, 'recreate'],
  ['maxSurge 0', { strategy: { rollingUpdate: { maxSurge: 0 } } }, 'no-surge'],
  ['maxSurge 0%', { strategy: { rollingUpdate: { maxSurge: '0%' } } }, 'no-surge'],
  ['maxSurge 1%', { strategy: { rollingUpdate: { maxSurge: '1%' } } }, undefined],
  ['a fencing lease', { ofPod: { 'skein.io/fencing-lease-seconds': '30' } }, 'fencing-lease'],
  ['an own toleration of 300 s', { template: tolerating(TAINT_NOT_READY, 300) }, 'own-toleration'],
  [
    'a toleration of all',
    { template: { tolerations: [{ operator: 'Exists' }] } },
    'own-toleration',
  ],
  ["a webhook's endless toleration", { admitted: tolerating(TAINT_UNREACHABLE) }, 'own-toleration'],
  ['a toleration of another taint', { template: tolerating('gpu') }, undefined],
  ['an earlier default toleration', { admitted: tolerating(TAINT_UNREACHABLE, 60) }, undefined],
  ['a nodeName', { template: { nodeName: 'a' } }, 'node-name'],
  ['a host path', mounting({ hostPath: { path: '/data' } }), 'host-path'],
  ['an emptyDir', mounting({ emptyDir: {} }), undefined],
  ['an iSCSI disk', mounting({ iscsi: {} }), 'single-node-volume'],
  ['a ReadWriteOnce claim', claiming('once'), 'single-node-volume'],
  ['a missing claim', claiming('missing'), 'single-node-volume'],
  ['a ReadWriteMany claim', claiming('shared'), undefined],
  ["a ReadWriteMany claim of one machine's folder", claiming('folder'), 'single-node-volume'],
];

t.test('stand-ins: only workloads that run two pods in a rollout get one', async (t) => {
  for (const [what, given, expected] of CASES) t.equal(verdict(given), expected, what);
});

t.test('places: every pod has one place, whatever the annotations say', async (t) => {
  for (let seed = 1; seed <= 200; seed++) {
    const random = seededRandom(seed);
    const pods = Array.from({ length: 8 }, (_, at): Pod => {
      const { metadata, spec } = pod(`p${at}`);
      const annotations = random.chance(0.6) ? { [STANDS_IN_FOR]: `p${random.int(0, 9)}` } : {};
      const ownerReferences = ownedBy(random.pick(['A', 'A', 'B']));
      const conditions = [{ type: 'Ready', status: random.pick(['True', 'False']) }];
      const status = { phase: random.chance(0.1) ? 'Failed' : 'Running', conditions };
      return { metadata: { ...metadata, annotations, ownerReferences }, spec, status };
    });
    const isReady = ({ status }: Pod) => status?.conditions?.[0]?.status === 'True';
    const places = placesOf(pods);
    const isSound = places.every(
      (place) =>
        new Set(place.map(({ metadata }) => metadata.ownerReferences?.[0]?.uid)).size === 1 &&
        (place.length === 1 || place.every(({ status }) => status?.phase === 'Running')) &&
        isReady(servingPod(place)) === place.some(isReady),
    );
    const all = places.flat();
    if (!isSound || all.length !== 8 || new Set(all).size !== 8) t.fail(`seed ${seed}`);
  }
  t.pass('200 seeds');
});
