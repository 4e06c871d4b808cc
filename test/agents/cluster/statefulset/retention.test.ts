/** The writes of one pass over the claims of a StatefulSet. */

import t from 'tap';
import { addClaimIndex, reconcileClaims } from '../../../../agents/cluster/statefulset/claims.ts';
import type { Pod, StatefulSet } from '../../../../agents/common/kinds.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';

/** Differences from the set `db`, which was scaled from two pods to one and has no pod now. */
type Case = {
  readonly policy?: object;
  readonly start?: number;
  readonly claims?: readonly string[];
  readonly owner?: string;
  readonly pod?: {
    readonly name: string;
    readonly nodeName?: string;
    readonly deletionTimestamp?: string;
  };
};

const SCALED = { policy: { whenScaled: 'Delete' } };

async function writesOf(given: Case): Promise<string> {
  const { policy, start = 0, claims = ['data-db-0', 'data-db-1'], owner, pod } = given;
  const informers = new FakeInformers();
  const writes: string[] = [];
  const client = informers.clientWith({
    create: async (_: string, { metadata }: KubeObject) => writes.push(`create ${metadata.name}`),
    delete: async (_: string, { name }: { name: string }) => writes.push(`delete ${name}`),
    patch: async (_: string, { name }: { name: string }, { body }: { body: KubeObject }) =>
      writes.push(`${name} of [${body.metadata.ownerReferences?.map(({ uid }) => uid)}]`),
  });
  addClaimIndex(client);
  const ownerReferences = owner ? [{ apiVersion: 'v1', kind: 'Any', name: owner, uid: owner }] : [];
  for (const name of claims)
    informers.put('PersistentVolumeClaim', {
      metadata: { namespace: 'default', name, ownerReferences },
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
  const pods = pod ? [{ metadata: pod, spec: { nodeName: pod.nodeName } } as Pod] : [];
  await reconcileClaims(client, set, pods);
  return writes.join() || 'nothing';
}

const CASES: Record<string, readonly [Case, string]> = {
  'no policy': [{}, 'nothing'],
  'whenScaled: Retain': [{ policy: { whenScaled: 'Retain' } }, 'nothing'],
  'whenScaled: Delete': [SCALED, 'delete data-db-1'],
  'the pod is still there': [{ ...SCALED, pod: { name: 'db-1' } }, 'nothing'],
  'the ordinals start at 1': [{ ...SCALED, start: 1 }, 'delete data-db-0'],
  'names that only look alike': [
    { ...SCALED, claims: ['data-db-01', 'data-db-old', 'logs-db-1'] },
    'nothing',
  ],
  'whenDeleted: Delete': [
    { policy: { whenDeleted: 'Delete' }, owner: 'other' },
    'data-db-0 of [other,db]',
  ],
  'whenDeleted is back at Retain': [
    { policy: { whenDeleted: 'Retain' }, owner: 'db' },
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
