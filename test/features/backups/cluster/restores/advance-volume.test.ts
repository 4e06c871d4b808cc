/** A fill deletes what a volume holds, so it is ordered only as stored, and for a blocked claim. */

import t from 'tap';
import { advanceVolume } from '../../../../../src/features/backups/cluster/restores/advance-volume.ts';
import type { RestoredVolume } from '../../../../../src/features/backups/kinds/restore.ts';
import {
  affinityTo,
  LOCAL_PROVISIONER,
  PROVISIONED_BY,
} from '../../../../../src/resources/core/volumes/storage.ts';
import { REPLICATED_DRIVER } from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { RESTORING } from '../../../../../src/resources/storage/restored-claims.ts';
import { claim, volume } from '../../../../agents/cluster/persistent-volumes/objects.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';

/** Differences from the first attempt to fill the volume pvc-1 on node a, which has just ended. */
type Case = {
  readonly entry?: Partial<RestoredVolume>;
  readonly claim?: Parameters<typeof claim>[1];
  readonly volume?: Parameters<typeof volume>[1];
  readonly mayBegin?: boolean;
  readonly isDone?: boolean;
};

const ATTEMPT = { number: 1, node: 'a', volume: 'pvc-1' };
const UNBLOCKED = { annotations: {} };

/** The next state, the number of the attempt, and what was done. */
async function outcomeOf({ mayBegin = true, isDone = true, ...given }: Case): Promise<string> {
  const cache = new FakeInformers();
  const blocked = { uid: '1', bound: true, volumeName: 'pvc-1', annotations: { [RESTORING]: 'r' } };
  const local = {
    annotations: { [PROVISIONED_BY]: LOCAL_PROVISIONER },
    nodeAffinity: affinityTo('a'),
  };
  cache.put('PersistentVolumeClaim', claim('data', { ...blocked, ...given.claim }));
  cache.put('PersistentVolume', volume('pvc-1', { ...local, ...given.volume }));
  const done: string[] = [];
  const pass = {
    context: { client: cache.clientWith({ patch: async () => done.push('unblock') }) },
    restore: { metadata: { name: 'r' } },
    faults: [],
    held: [],
    waitedMs: () => 0,
    async order() {
      done.push('fill');
      return isDone;
    },
  };
  const { state, attempt } = await advanceVolume(
    pass as never,
    { namespace: 'default', claim: 'data', state: 'Filling', attempt: ATTEMPT, ...given.entry },
    { source: 'a', mayRead: true, mayBegin },
  );
  return [state, attempt?.number, ...done].join(' ');
}

const CASES: Record<string, readonly [Case, string]> = {
  'it is filled': [{}, 'Restored 1 fill'],
  'not yet': [{ isDone: false, mayBegin: false }, 'Filling 1 fill'],
  'its end is stored': [{ entry: { state: 'Restored' } }, 'Restored 1 unblock'],
  'pods have it again': [{ entry: { state: 'Restored' }, claim: UNBLOCKED }, 'Restored 1'],
  'a person has unblocked it': [{ claim: UNBLOCKED }, 'Skipped 1'],
  'another Restore has it': [{ claim: { annotations: { [RESTORING]: 'other' } } }, 'Skipped 1'],
  'it was skipped before': [{ entry: { state: 'Skipped' } }, 'Skipped 1'],
  'the backup lacks it': [{ entry: { state: 'Missing' } }, 'Missing 1'],
  'the volume was made for another claim': [{ claim: { uid: '2' } }, 'Pending 1'],
  'the volume is gone': [{ claim: { volumeName: 'gone' } }, 'Pending 1'],
  'it is not mounted': [
    { volume: { csi: { driver: REPLICATED_DRIVER, volumeHandle: 'pvc-1' } } },
    'Pending 1',
  ],
  'it has moved': [{ volume: { nodeAffinity: affinityTo('b') } }, 'Filling 2'],
  'it was replaced': [{ entry: { attempt: { ...ATTEMPT, volume: 'pvc-0' } } }, 'Filling 2'],
  'it was interrupted': [{ entry: { state: 'Pending' } }, 'Filling 2'],
};

t.test('restore: a volume is filled only while no pod can have it', async (t) => {
  for (const [name, [given, expected]] of Object.entries(CASES))
    t.equal(await outcomeOf(given), expected, name);
});
