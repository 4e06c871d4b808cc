import { existsSync } from 'node:fs';
import t, { type Test } from 'tap';
import type { NodeAgentContext } from '../../../../agents/node/common/node-agent.ts';
import type { Client } from '../../../../src/client/types.ts';
import { watchDeletedCopies } from '../../../../src/features/volumes/node/deleted-copies.ts';
import {
  DELETED_ANNOTATION,
  GIVEN_UP,
  recordOf,
} from '../../../../src/resources/storage/deleted-volumes.ts';
import { REPLICATED_VOLUMES } from '../../../../src/resources/storage/replicated/replicated-volume.ts';
import { TestCluster } from '../../../agents/cluster/support.ts';
import { installVolumeDefinition } from '../../../agents/cluster/volume-definitions/install.ts';
import { createVolume, statusOn } from '../../../agents/cluster/volume-definitions/volumes.ts';
import { interceptClient } from '../../../support/intercept-client.ts';
import { testdir } from '../../../support/testdir.ts';

/** The copy of a deleted volume on node `a`. `before` gives annotations to set before each of its writes. */
async function deletedCopy(t: Test, before: (write: number) => object | undefined) {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await installVolumeDefinition(cluster.client);
  const name = await createVolume(cluster.client, 1, statusOn('a', 'b'));
  const annotate = (annotations: object) =>
    cluster.client.patch(
      REPLICATED_VOLUMES,
      { name },
      { type: 'merge', body: { metadata: { annotations } } },
    );
  let writes = 0;
  const updateStatus: Client['updateStatus'] = async (...args) => {
    const annotations = before(++writes);
    if (annotations) await annotate(annotations);
    return cluster.client.updateStatus(...args);
  };
  const client = interceptClient(cluster.client, (method) =>
    method === 'updateStatus' ? updateStatus : undefined,
  );
  const root = testdir(t, { [name]: { image: 'data' } });
  const context = {
    client,
    clock: cluster.clock,
    nodeName: 'a',
    signal: new AbortController().signal,
    defer() {},
  };
  const kept = watchDeletedCopies(context as unknown as NodeAgentContext, {
    clusterId: 'c',
    root,
    disk: { changed() {} },
  });
  await annotate({
    [DELETED_ANNOTATION]: JSON.stringify(recordOf({ metadata: { name }, spec: {} })),
  });
  await cluster.pass(100);
  const [copy] = await kept();
  return {
    giveUp: async () => copy?.giveUp(),
    hasImage: () => existsSync(`${root}/${name}/image`),
    problem: async () =>
      (await client.get(REPLICATED_VOLUMES, { name })).status?.copies[0]?.problem,
  };
}

t.test('deleted copies: one is reported and removed, also after a conflict', async (t) => {
  const copy = await deletedCopy(t, (write) => (write === 1 ? { other: 'x' } : undefined));
  t.same([await copy.giveUp(), await copy.problem(), copy.hasImage()], [true, GIVEN_UP, false]);
});

t.test('deleted copies: one stays if its volume is brought back meanwhile', async (t) => {
  const copy = await deletedCopy(t, () => ({ [DELETED_ANNOTATION]: null }));
  t.same([await copy.giveUp(), await copy.problem(), copy.hasImage()], [false, undefined, true]);
});

t.test('deleted copies: one stays if its report keeps conflicting', async (t) => {
  const copy = await deletedCopy(t, (write) => (write < 50 ? { other: `${write}` } : undefined));
  await t.rejects(copy.giveUp(), /keeps changing/);
  t.ok(copy.hasImage());
});
