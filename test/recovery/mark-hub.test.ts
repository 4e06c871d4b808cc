import t from 'tap';
import { describeDoubt } from '../../src/cli/describe-recovery.ts';
import { HUB_KEY, HUB_KEY_SECRET, HUB_RESTORED } from '../../src/membership/hub-key.ts';
import { putRecord } from '../../src/membership/members.ts';
import { planRecovery, recoverNode } from '../../src/recovery/recover.ts';
import { restoreBackup } from '../../src/recovery/restore.ts';
import { backup, configOf, restoredState, source } from '../support/backup-source.ts';
import { nodeFiles, scratch } from '../support/data-dir.ts';

const secret = {
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: HUB_KEY_SECRET,
  data: { key: 'a2V5' },
};
const marked = { ...secret, metadata: { annotations: { [HUB_RESTORED]: 'true' } } };

t.test('restore: a hub keeps its key, and learns that it was restored', async (t) => {
  const from = source();
  from.apply([putRecord(HUB_KEY, secret)]);
  const config = configOf(`${await scratch(t)}/data`);
  const secretsKey = from.clusterKey.toText();
  const restored = await restoreBackup(await backup(t, from), { config, secretsKey });
  t.has((await restoredState(config.dataDir)).get(HUB_KEY)?.object, marked);
  t.match(describeDoubt(restored).join(), /skein fleet accept --all/);
});

t.test('recover: a hub keeps its key, and learns that it was recovered', async (t) => {
  const { root } = await nodeFiles(t, { operations: [putRecord(HUB_KEY, secret)] });
  t.match(describeDoubt(await planRecovery(root)).join(), /skein fleet accept --all/);
  await recoverNode(root, { nowMs: 0 });
  t.has((await restoredState(root)).get(HUB_KEY)?.object, marked);
});

t.test('recover: any other cluster is told nothing about a fleet', async (t) => {
  const { root } = await nodeFiles(t);
  t.strictSame(describeDoubt(await planRecovery(root)), []);
});
