/** Copies whose volume does not exist: it was deleted, or the cluster has lost its creation. */

import { existsSync } from 'node:fs';
import t from 'tap';
import { MIB, setUp, sh, type TestNode } from './rig.ts';

t.setTimeout(300_000);
const timeout = 200_000;
const SMALL = { fsType: 'ext4', sizeBytes: 32 * MIB } as const;

t.test('volumes: a copy goes only if the cluster has known its volume', { timeout }, async (t) => {
  const { a, b, client, volume: deleted, newVolume } = await setUp(t);
  const nodeOf = ({ name }: TestNode) => client.informer('Node').get({ name });
  const alarmOf = (node: TestNode) =>
    nodeOf(node)?.status?.conditions?.find(
      ({ type, status }) => type === 'OrphanedCopies' && status === 'True',
    )?.message;
  await deleted.create(SMALL);
  await deleted.close();
  const earlier = await Promise.all([a, b].map(({ name }) => client.get('Node', { name })));
  const lost = newVolume();
  await sh('echo sold > "$1/receipt"', await lost.create(SMALL));
  await lost.close();

  // While the nodes are away, all objects go back to before `lost`, and the other volume is deleted.
  await Promise.all([a.stop(), b.stop()]);
  await lost.delete();
  for (const node of earlier) {
    await client.update('Node', { ...node, metadata: { ...node.metadata, resourceVersion: '' } });
  }
  await deleted.delete();
  for (const node of [a, b]) {
    await node.start();
    await lost.until(() => !existsSync(deleted.imageOn(node)));
    await lost.until(() => alarmOf(node) !== undefined || !existsSync(lost.imageOn(node)));
    t.equal(await sh('debugfs -R "cat data/receipt" "$1"', lost.imageOn(node)), 'sold\n');
    t.notMatch(alarmOf(node), deleted.name);
    await lost.until(() => Object.keys(nodeOf(node)?.metadata.annotations ?? {}).length === 0);
  }

  // The command in the report ends it, also if Skein does not run at the time.
  await b.stop();
  for (const node of [a, b]) await sh(/rm -r .*/.exec(alarmOf(node) ?? '')?.[0] ?? 'false');
  await b.start();
  await lost.until(() => !alarmOf(a) && !alarmOf(b));
});
