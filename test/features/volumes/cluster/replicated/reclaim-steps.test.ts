/** The one write that `reclaim` makes in each state, also in those that last only a moment. */

import t from 'tap';
import {
  addIndexes,
  FINALIZER,
  PROVISIONING,
} from '../../../../../src/features/volumes/cluster/replicated/objects.ts';
import { reclaim } from '../../../../../src/features/volumes/cluster/replicated/reclaim.ts';
import { PROVISIONER_FINALIZER } from '../../../../../src/resources/core/volumes/storage.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';

type Handle = { readonly phase?: string; readonly metadata?: object; readonly spec?: object };
/** Differences from a volume whose claim is gone, and whose PersistentVolume has the policy Delete. */
type Case = {
  /** Its metadata; false if it is gone. */
  readonly volume?: object | false;
  readonly ownerKind?: string;
  readonly handles?: readonly Handle[];
  readonly claim?: { readonly uid?: string; readonly volumeName?: string };
  readonly clone?: { readonly seededAt?: string };
};

const CLAIM = { namespace: 'default', name: 'data', uid: 'u' };
const DELETED = { deletionTimestamp: '2030-01-01T00:00:00Z' };
const RETAINED = { spec: { persistentVolumeReclaimPolicy: 'Retain' } };
const NEW = { volume: { annotations: { [PROVISIONING]: 'here' } }, handles: [] };
const GOING = { volume: DELETED, handles: [] };

function fill(informers: FakeInformers, given: Case): void {
  const { volume = {}, ownerKind = 'PersistentVolumeClaim', handles = [{}], claim, clone } = given;
  if (volume) {
    const metadata = { name: 'v', resourceVersion: '7', finalizers: [FINALIZER], ...volume };
    informers.put(REPLICATED_VOLUMES, { metadata, spec: { owner: { kind: ownerKind, ...CLAIM } } });
  }
  if (clone)
    informers.put(REPLICATED_VOLUMES, {
      metadata: { name: 'clone' },
      spec: { source: 'v' },
      status: clone,
    });
  for (const [index, { phase = 'Released', metadata, spec }] of handles.entries()) {
    const name = index === 0 ? 'v' : 'second';
    const csi = { driver: REPLICATED_DRIVER, volumeHandle: 'v' };
    informers.put('PersistentVolume', {
      metadata: { name, resourceVersion: '7', finalizers: [PROVISIONER_FINALIZER], ...metadata },
      spec: { csi, claimRef: CLAIM, persistentVolumeReclaimPolicy: 'Delete', ...spec },
      status: { phase },
    });
  }
  if (claim) {
    const { uid = CLAIM.uid, ...spec } = claim;
    informers.put('PersistentVolumeClaim', { metadata: { ...CLAIM, uid }, spec });
  }
}

/** `newest` is what the informers have after a linearizable read. */
async function writeOf(cached: Case, newest = cached): Promise<string> {
  type Metadata = { resourceVersion?: string; finalizers?: string[] };
  const informers = new FakeInformers();
  const writes: string[] = [];
  const record = (verb: string, kind: string, { resourceVersion }: Metadata) => {
    const how = resourceVersion === '7' ? '' : ' without a precondition';
    writes.push(`${verb} ${kind === REPLICATED_VOLUMES ? 'data' : 'handle'}${how}`);
  };
  const client = informers.clientWith({
    get: async () => fill(informers, newest),
    delete: async (kind: string, _: object, options: { preconditions: Metadata }) =>
      record('delete', kind, options.preconditions),
    async patch(kind: string, _: object, { body: { metadata } }: { body: { metadata: Metadata } }) {
      const verb = metadata.finalizers?.length ? 'protect' : 'unprotect';
      record(metadata.finalizers ? verb : 'annotate', kind, metadata);
    },
  });
  addIndexes(client);
  fill(informers, cached);
  await reclaim(client, 'v', 0);
  return writes.join() || 'nothing';
}

const CASES: Record<string, readonly [Case, string]> = {
  'it is released': [{}, 'delete data'],
  'it has failed': [{ handles: [{ phase: 'Failed' }] }, 'delete data'],
  'it is available': [{ handles: [{ phase: 'Available' }] }, 'nothing'],
  'it is retained': [{ handles: [RETAINED] }, 'nothing'],
  'a retained one is deleted': [
    { handles: [{ ...RETAINED, metadata: DELETED }] },
    'unprotect handle',
  ],
  'a bound one is deleted': [{ handles: [{ phase: 'Bound', metadata: DELETED }] }, 'nothing'],
  'it has no PersistentVolume': [{ handles: [] }, 'nothing'],
  'a second one is bound': [{ handles: [{}, { phase: 'Bound' }] }, 'delete handle'],
  'a second one retains it': [{ handles: [{}, RETAINED] }, 'delete handle'],
  'its phase lags behind a binding': [{ claim: { volumeName: 'v' } }, 'nothing'],
  'it is offered to a waiting claim': [{ claim: {} }, 'nothing'],
  'it is offered by name': [
    { handles: [{ spec: { claimRef: { ...CLAIM, uid: undefined } } }], claim: {} },
    'nothing',
  ],
  'it is offered to all': [{ handles: [{ spec: { claimRef: undefined } }] }, 'nothing'],
  'its claim has another volume': [{ claim: { volumeName: 'other' } }, 'delete data'],
  'a namesake of its claim waits': [{ claim: { uid: 'new' } }, 'delete data'],
  'a namesake names it': [{ claim: { uid: 'new', volumeName: 'v' } }, 'delete data'],
  'it holds a snapshot': [{ ownerKind: 'VolumeSnapshot' }, 'delete handle'],
  'it lacks the finalizer': [{ volume: { finalizers: [] } }, 'protect data'],
  'new, and its claim waits': [{ ...NEW, claim: {} }, 'nothing'],
  'new, and its claim names it': [{ ...NEW, claim: { volumeName: 'v' } }, 'nothing'],
  'new, and its claim has another': [{ ...NEW, claim: { volumeName: 'other' } }, 'delete data'],
  'new, and its claim is gone': [NEW, 'delete data'],
  'new, but handed over': [{ ...NEW, handles: [RETAINED] }, 'annotate data'],
  'deleted and unused': [GOING, 'unprotect data'],
  'deleted, but bound': [{ ...GOING, handles: [{ phase: 'Bound' }] }, 'nothing'],
  'deleted, but a clone waits for it': [{ ...GOING, clone: {} }, 'nothing'],
  'deleted, and the clone is seeded': [{ ...GOING, clone: { seededAt: 'then' } }, 'unprotect data'],
  'deleted, and held by others': [
    { ...GOING, volume: { ...DELETED, finalizers: ['other'] } },
    'nothing',
  ],
  'the data is gone': [{ volume: false }, 'delete handle'],
};

t.test('reclaim: data is deleted only when nothing can need it', async (t) => {
  for (const [name, [given, expected]] of Object.entries(CASES))
    t.equal(await writeOf(given), expected, name);
});

t.test('reclaim: a change to Retain counts before the cache shows it', async (t) => {
  t.equal(await writeOf({}, { handles: [RETAINED] }), 'nothing');
});
