import t from 'tap';
import { dataPaths, readClusterFile, writeClusterFile } from '../../src/data-directory/data-dir.ts';
import { podRangesOf } from '../../src/host/cleanup.ts';
import { nodeFiles, scratch } from '../support/data-dir.ts';

t.test("cleanup: covers the cluster's ranges, which a member's flags need not name", async (t) => {
  const flags = { clusterCidr: '10.244.0.0/16', serviceCidr: '10.96.0.0/16' };
  const { root } = await nodeFiles(t);
  const path = dataPaths(root).cluster;
  const file = await readClusterFile(path);
  if (file === undefined) throw new Error('the node has no cluster.json');
  await writeClusterFile(path, { ...file, clusterCidr: '10.8.0.0/16,fd08::/56' });
  t.strictSame(await podRangesOf({ ...flags, dataDir: root }), ['10.8.0.0/16', 'fd08::/56']);
  t.strictSame(await podRangesOf({ ...flags, dataDir: await scratch(t) }), [flags.clusterCidr]);
});
