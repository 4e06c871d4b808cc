import t from 'tap';
import { dataPaths, readClusterFile } from '../../src/data-directory/data-dir.ts';
import { restoreBackup } from '../../src/recovery/restore.ts';
import { verifyDataDir } from '../../src/recovery/verify.ts';
import { backup, configOf, source } from '../support/backup-source.ts';
import { scratch } from '../support/data-dir.ts';
import { interruptionsOf } from '../support/interruptions.ts';

t.test('restore: killed at any step, it is complete or can be repeated', async (t) => {
  const from = source();
  const path = await backup(t, from);
  const secretsKey = from.clusterKey.toText();
  const restoreIn = (parent: string) =>
    restoreBackup(path, { config: configOf(`${parent}/data`), secretsKey });
  const parent = await scratch(t);
  for (const { after, root } of await interruptionsOf(t, parent, () => restoreIn(parent))) {
    if (!(await readClusterFile(dataPaths(`${root}/data`).cluster))) {
      await t.resolves(restoreIn(root), `repeated after ${after}`);
    }
    t.match(await verifyDataDir(`${root}/data`), { intact: true }, `intact after ${after}`);
  }
});
