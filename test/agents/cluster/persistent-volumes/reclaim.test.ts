/** When the leader gives up a PersistentVolume, and when its node deletes the data. */

import t from 'tap';
import { decideVolume } from '../../../../agents/cluster/persistent-volumes/volumes.ts';
import type { PersistentVolume } from '../../../../agents/common/kinds.ts';
import { decideReclaim } from '../../../../agents/node/volumes/local/provisioning.ts';
import {
  affinityTo,
  LOCAL_PROVISIONER,
  PROVISIONED_BY,
} from '../../../../src/resources/core/volumes/storage.ts';
import { claim, referenceTo, volume } from './objects.ts';

const RETAIN = { persistentVolumeReclaimPolicy: 'Retain' } as const;
const NODE_GONE = { nodeAffinity: affinityTo('gone') };
const BY_HAND = { annotations: {} };

/** A volume that node n1 has provisioned, with the policy Delete. */
const local = (phase: string, more: Parameters<typeof volume>[1] = {}, name = 'pvc-1') =>
  volume(name, {
    phase,
    annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER },
    nodeAffinity: affinityTo('n1'),
    persistentVolumeReclaimPolicy: 'Delete',
    claimRef: referenceTo('data', 'uid-data'),
    ...more,
  });
const deleted = (one: PersistentVolume) => ({
  ...one,
  metadata: { ...one.metadata, deletionTimestamp: 'now' },
});

function leaderStep(one: PersistentVolume, itsClaim?: ReturnType<typeof claim>): string {
  const step = decideVolume(one, itsClaim, (node) => node === 'n1');
  return step.kind === 'phase' ? step.phase : step.kind;
}

/** The claim is gone. */
const CASES: Record<string, readonly [PersistentVolume, leader: string, node: string]> = {
  'still bound': [local('Bound'), 'Released', 'keep'],
  'just made': [local('Pending'), 'Released', 'keep'],
  released: [local('Released'), 'nothing', 'delete'],
  failed: [local('Failed'), 'nothing', 'delete'],
  retained: [local('Released', RETAIN), 'nothing', 'keep'],
  'offered to all claims': [local('Released', { claimRef: undefined }), 'Available', 'keep'],
  'offered to one': [local('Released', { claimRef: referenceTo('heir') }), 'Available', 'keep'],
  'deleted while bound': [deleted(local('Bound')), 'Released', 'keep'],
  'deleted while available': [
    deleted(local('Available', { claimRef: undefined })),
    'nothing',
    'delete',
  ],
  'deleted and retained': [deleted(local('Released', RETAIN)), 'nothing', 'retain'],
  'with a name that no claim gives': [local('Released', {}, 'photos'), 'nothing', 'keep'],
  'of a removed node': [local('Released', NODE_GONE), 'forget', 'keep'],
  'retained there': [local('Released', { ...NODE_GONE, ...RETAIN }), 'nothing', 'keep'],
  'retained there and deleted': [
    deleted(local('Released', { ...NODE_GONE, ...RETAIN })),
    'forget',
    'keep',
  ],
  'bound there and deleted': [deleted(local('Bound', NODE_GONE)), 'Released', 'keep'],
  'made by hand': [local('Released', BY_HAND), 'Failed', 'keep'],
  'of a CSI driver': [
    deleted(local('Released', { ...BY_HAND, csi: { driver: 'd', volumeHandle: 'h' } })),
    'nothing',
    'keep',
  ],
  'of another provisioner': [
    local('Released', { annotations: { [PROVISIONED_BY]: 'nfs' } }),
    'nothing',
    'keep',
  ],
};

t.test('persistent volumes: a node deletes only its own data, once that is given up', async (t) => {
  for (const [name, [one, ...expected]] of Object.entries(CASES))
    t.strictSame([leaderStep(one), decideReclaim(one, 'n1')], expected, name);
});

t.test(
  'persistent volumes: a spare volume is released only if it was made to be deleted',
  async (t) => {
    const served = claim('data', { volumeName: 'other' });
    t.equal(leaderStep(local('Bound'), served), 'Released');
    t.equal(leaderStep(local('Bound', RETAIN), served), 'unbind');
    t.equal(leaderStep(local('Bound', BY_HAND), served), 'unbind');
  },
);
