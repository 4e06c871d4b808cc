/** Nothing is given up because a cache lacks an object: the API must say that it is gone. */

import t, { type Test } from 'tap';
import type { Client, KindName, ObjectKey } from '../../../src/client/types.ts';
import { FakeInformers } from '../../support/fake-informers.ts';
import { interceptClient } from '../../support/intercept-client.ts';
import { claim, referenceTo, volume } from './persistent-volumes/objects.ts';
import { node, pod, TestCluster } from './support.ts';

/** The agents' cache of the kind `unseen` stays empty, and a read of the name `unreadable` fails. */
async function start(t: Test, unseen: KindName): Promise<TestCluster> {
  const cluster = await TestCluster.start({ agents: { podGc: { quarantineMs: 100 } } });
  t.teardown(() => cluster.stop());
  const empty = new FakeInformers().client;
  const replacements = (inner: Client): Record<string | symbol, unknown> => ({
    informer: (kind: KindName) => (kind === unseen ? empty : inner).informer(kind),
    get: (kind: KindName, key: ObjectKey) =>
      kind === unseen && key.name === 'unreadable'
        ? Promise.reject(new Error('no quorum'))
        : inner.get(kind, key),
  });
  cluster.clientOfAgents = interceptClient(
    cluster.client,
    (method, inner) => replacements(inner)[method],
  );
  return cluster;
}

const namesOf = (cluster: TestCluster, kind: KindName) =>
  cluster
    .list(kind)
    .map(({ metadata }) => metadata.name)
    .sort();

t.test('garbage collector: an object stays unless its owner is known to be gone', async (t) => {
  const cluster = await start(t, 'Secret');
  const { client } = cluster;
  const secret = await client.create('Secret', { metadata: { namespace: 'default', name: 's' } });
  const owner = { apiVersion: 'v1', kind: 'Secret', name: 's', uid: secret.metadata.uid ?? '' };
  const { uid: nodeUid = '' } = (await client.create('Node', node('s'))).metadata;
  const kept = {
    'of-a-node': { kind: 'Node', uid: nodeUid },
    'other-group': { apiVersion: 'example.com/v1', name: 'gone' },
    unreadable: { name: 'unreadable' },
    unseen: {},
  };
  const collected = {
    gone: { name: 'gone' },
    replaced: { uid: 'former' },
    'older-group': { apiVersion: 'extensions/v1beta1', kind: 'Deployment' },
  };
  for (const [name, fields] of Object.entries({ ...kept, ...collected })) {
    const ownerReferences = [{ ...owner, ...fields }];
    await client.create('ConfigMap', { metadata: { namespace: 'default', name, ownerReferences } });
  }
  for (const kind of ['Node', 'Secret']) {
    const ownerReferences = [{ ...owner, kind, name: 'gone' }];
    const metadata = { name: kind.toLowerCase(), ownerReferences };
    await client.create('PriorityClass', { metadata, value: 1 });
  }
  await cluster.lead('garbage-collector');
  await cluster.pass(1000);
  t.strictSame(namesOf(cluster, 'ConfigMap'), Object.keys(kept));
  t.strictSame(namesOf(cluster, 'PriorityClass'), ['secret'], 'that owner cannot be looked up');
});

t.test('pod gc: a pod stays unless its node is known to be gone', async (t) => {
  const cluster = await start(t, 'Node');
  await cluster.client.create('Node', node('unseen'));
  for (const nodeName of ['gone', 'unreadable', 'unseen'])
    await cluster.client.create('Pod', pod(nodeName, { nodeName }));
  await cluster.lead('pod-gc');
  await cluster.pass(1000);
  t.strictSame(namesOf(cluster, 'Pod'), ['unreadable', 'unseen']);
});

t.test(
  'persistent volumes: none is released unless its claim is known to have left it',
  async (t) => {
    const cluster = await start(t, 'PersistentVolumeClaim');
    const { client } = cluster;
    const volumeNames = {
      bound: 'bound',
      waiting: '',
      unreadable: '',
      replaced: '',
      served: 'other',
    };
    for (const [name, volumeName] of Object.entries(volumeNames)) {
      const { metadata } = await client.create(
        'PersistentVolumeClaim',
        claim(name, { volumeName }),
      );
      const claimRef = referenceTo(name, name === 'replaced' ? 'former' : metadata.uid);
      await client.create('PersistentVolume', volume(name, { claimRef }));
    }
    await cluster.lead('persistent-volumes');
    await cluster.pass(1000);
    const released = cluster
      .list('PersistentVolume')
      .flatMap(({ metadata, status }) => (status?.phase === 'Released' ? metadata.name : []));
    t.strictSame(released.sort(), ['replaced', 'served']);
  },
);
