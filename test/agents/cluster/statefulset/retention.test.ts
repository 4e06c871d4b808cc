/** The writes of one pass over the claims of a StatefulSet. */

import t from 'tap';
import {
  addClaimIndex,
  deleteScaledDownClaims,
  reconcileClaims,
} from '../../../../agents/cluster/statefulset/claims.ts';
import { SCALED_DOWN_BY } from '../../../../agents/cluster/statefulset/retention.ts';
import type { Pod, StatefulSet } from '../../../../agents/common/kinds.ts';
import type { EventRecorder } from '../../../../src/client/events.ts';
import type { ClientDeleteOptions } from '../../../../src/client/types.ts';
import type { KubeObject, OwnerReference } from '../../../../src/resources/types.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';

/** Differences from the set `db`, which was scaled from two pods to one and has no pod now. */
type Case = {
  readonly policy?: object;
  readonly start?: number;
  readonly claims?: readonly string[];
  readonly owner?: Partial<OwnerReference>;
  readonly mayShrink?: boolean;
  /** Release 0.5.0 may lead next. */
  readonly isMixed?: boolean;
  readonly annotatedBy?: string;
  /** The name of a pod that has left the set. */
  readonly released?: string;
  /** Changes to the set that were made after the pass had read it. */
  readonly meanwhile?: { readonly metadata?: object; readonly spec?: object };
  readonly pod?: {
    readonly name: string;
    readonly nodeName?: string;
    readonly deletionTimestamp?: string;
  };
};

const SCALED = { policy: { whenScaled: 'Delete' } };
const SURPLUS = { ...SCALED, claims: ['data-db-1'], pod: { name: 'db-1' } };
const MIXED = { ...SURPLUS, isMixed: true };
const ANNOTATED = { ...SCALED, claims: ['data-db-1'], annotatedBy: 'db' };
const DELETED = { policy: { whenDeleted: 'Delete' } };
const OF_POD = { kind: 'Pod', name: 'db-1', uid: 'db-1', controller: true };

async function writesOf(given: Case): Promise<string> {
  const {
    policy,
    start = 0,
    claims = ['data-db-0', 'data-db-1'],
    owner,
    pod,
    mayShrink = true,
    isMixed = false,
    annotatedBy,
    released,
    meanwhile,
  } = given;
  const informers = new FakeInformers();
  const writes: string[] = [];
  const client = informers.clientWith({
    create: async (_: string, { metadata }: KubeObject) => writes.push(`create ${metadata.name}`),
    delete: async (_: string, { name }: { name: string }, options: ClientDeleteOptions) =>
      writes.push(`delete ${name} at ${options.preconditions?.resourceVersion}`),
    patch: async (_: string, { name }: { name: string }, { body }: { body: KubeObject }) => {
      const { ownerReferences, annotations } = body.metadata;
      const by = annotations === undefined ? '' : ` by ${annotations[SCALED_DOWN_BY]}`;
      writes.push(`${name} of [${ownerReferences?.map(({ uid }) => uid)}]${by}`);
    },
  });
  addClaimIndex(client);
  const ownerReferences = owner
    ? [{ apiVersion: 'v1', kind: 'Any', name: 'other', uid: 'other', ...owner }]
    : [];
  const annotations: Record<string, string> = annotatedBy ? { [SCALED_DOWN_BY]: annotatedBy } : {};
  if (released) informers.put('Pod', { metadata: { namespace: 'default', name: released } });
  for (const name of claims)
    informers.put('PersistentVolumeClaim', {
      metadata: { namespace: 'default', name, resourceVersion: '7', ownerReferences, annotations },
    });
  const set = {
    metadata: { namespace: 'default', name: 'db', uid: 'db' },
    spec: {
      replicas: 1,
      ordinals: { start },
      selector: {},
      volumeClaimTemplates: [{ metadata: { name: 'data' } }],
      persistentVolumeClaimRetentionPolicy: policy,
    },
  } as unknown as StatefulSet;
  const pods = pod
    ? [
        {
          metadata: { ...pod, namespace: 'default', uid: pod.name },
          spec: { nodeName: pod.nodeName },
        } as Pod,
      ]
    : [];
  for (const one of pods) informers.put('Pod', one);
  informers.put('StatefulSet', {
    metadata: { ...set.metadata, ...meanwhile?.metadata },
    spec: { ...set.spec, ...meanwhile?.spec },
  });
  const event = (_: unknown, _type: string, reason: string) => writes.push(reason);
  const events = { event } as unknown as EventRecorder;
  await reconcileClaims({ client, events }, set, {
    pods,
    mayShrink,
    mayOldReleaseLead: () => isMixed,
  });
  await deleteScaledDownClaims(client, set);
  return writes.join() || 'nothing';
}

const CASES: Record<string, readonly [Case, string]> = {
  'no policy': [{}, 'nothing'],
  'whenScaled: Retain': [{ ...SURPLUS, policy: { whenScaled: 'Retain' } }, 'nothing'],
  'whenScaled: Delete': [SURPLUS, 'data-db-1 of [db-1]'],
  'no pod was scaled down': [SCALED, 'nothing'],
  'the scale-down waits for other pods': [{ ...SURPLUS, mayShrink: false }, 'nothing'],
  'the pod is wanted again': [{ ...SURPLUS, start: 1, owner: OF_POD }, 'data-db-1 of []'],
  'the ordinals start at 2': [{ ...SURPLUS, start: 2 }, 'data-db-1 of [db-1]'],
  'another controller': [{ ...SURPLUS, owner: { controller: true } }, 'ConflictingController'],
  'an earlier pod': [{ ...SURPLUS, owner: { ...OF_POD, uid: 'old' } }, 'ConflictingController'],
  'the pod takes over from the set': [
    { ...SURPLUS, policy: { whenScaled: 'Delete', whenDeleted: 'Delete' }, owner: { uid: 'db' } },
    'data-db-1 of [db-1]',
  ],
  'an old release may lead': [MIXED, 'data-db-1 of [] by db'],
  'a downgrade begins while the scale-down waits': [
    { ...MIXED, owner: OF_POD, mayShrink: false },
    'data-db-1 of [] by db',
  ],
  'the upgrade is over': [{ ...SURPLUS, annotatedBy: 'db' }, 'data-db-1 of [db-1] by null'],
  'annotated, and the pod is gone': [ANNOTATED, 'delete data-db-1 at 7'],
  'annotated, and owned by the set': [
    { ...ANNOTATED, policy: { whenScaled: 'Delete', whenDeleted: 'Delete' }, owner: { uid: 'db' } },
    'delete data-db-1 at 7',
  ],
  'annotated, and scaled up meanwhile': [
    { ...ANNOTATED, meanwhile: { spec: { replicas: 2 } } },
    'nothing',
  ],
  'annotated, and back at Retain meanwhile': [
    { ...ANNOTATED, meanwhile: { spec: { persistentVolumeClaimRetentionPolicy: {} } } },
    'nothing',
  ],
  'annotated, and the set is deleted meanwhile': [
    { ...ANNOTATED, meanwhile: { metadata: { deletionTimestamp: 'now' } } },
    'nothing',
  ],
  'annotated, and the set is recreated meanwhile': [
    { ...ANNOTATED, meanwhile: { metadata: { uid: 'new' } } },
    'nothing',
  ],
  'annotated, and wanted again': [{ ...ANNOTATED, start: 1 }, 'data-db-1 of [] by null'],
  'annotated, and back at Retain': [{ ...ANNOTATED, policy: {} }, 'data-db-1 of [] by null'],
  'annotated, with another owner': [{ ...ANNOTATED, owner: {} }, 'data-db-1 of [other] by null'],
  'annotated by an earlier set': [{ ...ANNOTATED, annotatedBy: 'old' }, 'nothing'],
  'annotated, and the pod has left the set': [{ ...ANNOTATED, released: 'db-1' }, 'nothing'],
  'names that only look alike': [
    { ...SURPLUS, claims: ['data-db-01', 'data-db-old', 'logs-db-1'] },
    'nothing',
  ],
  'whenDeleted: Delete': [
    { ...DELETED, owner: { uid: 'other' }, pod: { name: 'db-0' } },
    'data-db-0 of [other,db]',
  ],
  'whenDeleted: Delete, and no pod has used the claims': [DELETED, 'nothing'],
  'whenDeleted is back at Retain': [
    { policy: { whenDeleted: 'Retain' }, owner: { uid: 'db' } },
    'data-db-0 of [],data-db-1 of []',
  ],
  'an unscheduled pod lacks its claim': [{ claims: [], pod: { name: 'db-0' } }, 'create data-db-0'],
  'a scheduled one does': [{ claims: [], pod: { name: 'db-0', nodeName: 'n1' } }, 'nothing'],
  'a deleted one does': [
    { claims: [], pod: { name: 'db-0', deletionTimestamp: 'now' } },
    'nothing',
  ],
  'a pod has no ordinal': [{ claims: [], pod: { name: 'db-debug' } }, 'nothing'],
};

t.test('statefulset: a claim is given up only as the retention policy says', async (t) => {
  for (const [name, [given, expected]] of Object.entries(CASES))
    t.equal(await writesOf(given), expected, name);
});
