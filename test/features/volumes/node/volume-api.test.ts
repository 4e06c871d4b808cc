import t from 'tap';
import { VolumeApi } from '../../../../src/features/volumes/node/volume-api.ts';
import { TestCluster } from '../../../agents/cluster/support.ts';
import { installVolumeDefinition } from '../../../agents/cluster/volume-definitions/install.ts';

t.test('volumes: a kind that is not served does not pass for a deleted volume', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client, clock } = cluster;
  const api = new VolumeApi({ client, clock, nodeName: 'a', clusterId: 'test' }, 'pvc-1');
  await t.rejects(api.read(), /not found/);
  await installVolumeDefinition(client);
  t.equal(await api.read(), undefined);
});
