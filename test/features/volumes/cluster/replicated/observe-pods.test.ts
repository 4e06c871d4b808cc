/** What keeps a pod on its node when one of its volumes could fail over. */

import t from 'tap';
import {
  addIndexes,
  type Context,
} from '../../../../../src/features/volumes/cluster/replicated/objects.ts';
import { observePods } from '../../../../../src/features/volumes/cluster/replicated/observe-pods.ts';
import { atOnce } from '../../../../../src/lib/event-loop/time-budget.ts';
import {
  REPLICATED_DRIVER,
  REPLICATED_VOLUMES,
  type ReplicatedVolume,
} from '../../../../../src/resources/storage/replicated/replicated-volume.ts';
import { node } from '../../../../agents/cluster/support.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { behind, inSync, volumeWith } from '../../../../support/stored-volumes.ts';
import { VirtualClock } from '../../../../support/virtual-clock.ts';

/** A pod on node a with the claims `data` and `logs`. Node c is gone. */
type Case = {
  /** The volume of `logs`. Default: it is not replicated. */
  readonly logs?: ReplicatedVolume;
  readonly accessMode?: string;
  readonly isEphemeral?: boolean;
  readonly nodeName?: string;
  readonly status?: object;
};

const BOTH = [inSync('a'), inSync('b')];
const OPEN = volumeWith(BOTH, { primary: { node: 'a', key: 'k' }, isDirty: true });

/** The facts of the pod for the volume `data`. */
function factsOf({
  logs,
  accessMode = 'ReadWriteOnce',
  isEphemeral,
  nodeName = 'a',
  status,
}: Case) {
  const informers = new FakeInformers();
  const { client } = informers;
  addIndexes(client);
  for (const name of 'ab') informers.put('Node', node(name));
  const pod = { namespace: 'default', name: 'db', uid: 'db' };
  const ownerReferences = isEphemeral
    ? [{ ...pod, apiVersion: 'v1', kind: 'Pod', controller: true }]
    : [];
  const volumes = Object.entries({ data: OPEN, logs }).map(([name, volume]) => {
    const claimRef = { namespace: 'default', name, uid: name };
    const csi = volume && { driver: REPLICATED_DRIVER, volumeHandle: name };
    informers.put('PersistentVolumeClaim', {
      metadata: { ...claimRef, ownerReferences },
      spec: { volumeName: name, accessModes: [accessMode] },
    });
    informers.put('PersistentVolume', { metadata: { name }, spec: { claimRef, csi } });
    if (volume) informers.put(REPLICATED_VOLUMES, { ...volume, metadata: { name } });
    return { name, persistentVolumeClaim: { claimName: name } };
  });
  informers.put('Pod', { metadata: pod, spec: { nodeName, volumes }, status });
  const context = {
    client,
    clock: new VirtualClock(),
    clusterId: 'test',
    defaultTolerationSeconds: 300,
  };
  return atOnce(observePods(context as unknown as Context, 'data'))[0]?.facts;
}

const CASES: Record<string, readonly [Case, 'held' | 'free' | 'writes']> = {
  'a local volume': [{}, 'held'],
  'on a removed node': [{ nodeName: 'c' }, 'free'],
  'a shared one': [{ accessMode: 'ReadWriteMany' }, 'free'],
  'an ephemeral one': [{ isEphemeral: true }, 'free'],
  'a replicated one': [{ logs: volumeWith(BOTH) }, 'free'],
  'still open on its node': [{ logs: OPEN }, 'writes'],
  'in doubt': [{ logs: volumeWith(BOTH, { cluster: 'former' }) }, 'held'],
  'whose other copy is behind': [{ logs: volumeWith([inSync('a'), behind('b')]) }, 'held'],
  'or has failed': [{ logs: volumeWith([inSync('a'), inSync('b', { problem: 'gone' })]) }, 'held'],
  'or has no node': [{ logs: volumeWith([inSync('a'), inSync('c')]) }, 'held'],
};

t.test('replicated volumes: a pod is held by another volume that cannot follow it', async (t) => {
  for (const [name, [given, expected]] of Object.entries(CASES)) {
    const facts = factsOf(given);
    t.strictSame(
      [!!facts?.heldBy, !!facts?.writesElsewhere],
      [expected === 'held', expected === 'writes'],
      name,
    );
  }
});

t.test('replicated volumes: a pod counts from its first init container to its end', async (t) => {
  const statuses = [{}, { initContainerStatuses: [{ containerID: 'id' }] }, { phase: 'Succeeded' }];
  t.strictSame(
    statuses.map((status) => factsOf({ status })?.hasStarted),
    [false, true, undefined],
  );
});
