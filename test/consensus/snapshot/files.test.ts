/** Which files a new Raft snapshot replaces. */

import { readdir, writeFile } from 'node:fs/promises';
import t from 'tap';
import { emptyConfState } from '../../../raft/config-change.ts';
import { asIndex, asTerm } from '../../../raft/types.ts';
import { SnapshotFiles } from '../../../src/consensus/snapshot/files.ts';
import { testdir } from '../../support/testdir.ts';

t.test('snapshot files: an older one stays while it is read, and no other file goes', async (t) => {
  const directory = testdir(t);
  const files = new SnapshotFiles(directory, { nodeId: 'a', clusterId: 'c' });
  const take = async (index: number) => {
    const meta = { index: asIndex(index), term: asTerm(1), confState: emptyConfState };
    await (await files.write(meta)).commit();
  };
  await files.open();
  await writeFile(`${directory}/.notes`, '');
  await take(1);
  const reader = await files.read();
  await take(2);
  t.equal(await files.oldestIndex(), 1);
  await reader?.release();
  t.equal(await files.oldestIndex(), 2);
  t.ok((await readdir(directory)).includes('.notes'));
});
