/** What stops a recovery before it replaces a log, and who is not offered to return. */

import { globSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import t from 'tap';
import { inspectStorage } from '../../src/consensus/inspect-storage.ts';
import { dataPaths, writeClusterFile } from '../../src/data-directory/data-dir.ts';
import { memberKey, putRecord } from '../../src/membership/members.ts';
import { planRecovery, type RecoveryStep, recoverNode } from '../../src/recovery/recover.ts';
import { verifyDataDir } from '../../src/recovery/verify.ts';
import { StoreState } from '../../src/store/state.ts';
import type { Revision } from '../../src/store/types.ts';
import { CLUSTER_ID, memberRecord, nodeFiles } from '../support/data-dir.ts';

t.test(
  'recover: the former log stays if the new one does not read as it was written',
  async (t) => {
    for (const pattern of ['wal/*.wal', 'snapshots/*']) {
      const { root, log } = await nodeFiles(t, { writes: 1 });
      const onStep = (step: RecoveryStep) => {
        if (step !== 'check') return;
        for (const path of globSync(`${root}/*/${pattern}`))
          if (!path.startsWith(`${log}/`)) writeFileSync(path, 'bent', { flag: 'r+' });
      };
      await t.rejects(recoverNode(root, { nowMs: 0, onStep }), { code: 'disk-failed' }, pattern);
      t.has(await verifyDataDir(root), { intact: true, clusterId: CLUSTER_ID });
    }
  },
);

for (const lost of ['objects', 'revision']) {
  t.test(`recover: the former log stays if an intact new one lacks the ${lost}`, async (t) => {
    const { root } = await nodeFiles(t, { writes: 1 });
    const { snapshot } = StoreState.prototype;
    t.capture(StoreState.prototype, 'snapshot', function (this: StoreState) {
      const empty = new StoreState();
      empty.skipTo(this.revision());
      const written = snapshot.call(lost === 'objects' ? empty : this);
      if (lost === 'revision') this.skipTo((this.revision() + 1) as Revision);
      return written;
    });
    await t.rejects(recoverNode(root, { nowMs: 0 }), /it holds another state/);
    t.has(await verifyDataDir(root), { intact: true, clusterId: CLUSTER_ID });
  });
}

t.test('recover: a write that a power cut has torn is no obstacle', async (t) => {
  const { root, log } = await nodeFiles(t, { writes: 1 });
  const plan = await planRecovery(root);
  const [segment] = (await inspectStorage(log)).segments;
  const file = await open(segment?.file ?? '', 'r+');
  await file.write('half a record', segment?.end).finally(() => file.close());
  t.match((await verifyDataDir(root)).findings, [{ kind: 'torn' }]);
  t.strictSame(await planRecovery(root), plan);
});

t.test('recover: a node that was still joining founds no empty cluster', async (t) => {
  const { root, log, cluster } = await nodeFiles(t, { writes: 1 });
  await writeClusterFile(dataPaths(root).cluster, { ...cluster, founder: false, settled: false });
  for (const path of globSync(`${log}/*/*`)) rmSync(path);
  await t.rejects(recoverNode(root, { nowMs: 0 }), /has not received the state/);
});

t.test('recover: a node without its identity or without a state is refused', async (t) => {
  const { root, log } = await nodeFiles(t, { writes: 1 });
  const [snapshot = ''] = globSync(`${log}/snapshots/*`);
  writeFileSync(snapshot, 'bent', { flag: 'r+' });
  await t.rejects(planRecovery(root), { code: 'data-damaged', message: snapshot });
  for (const path of globSync(`${log}/*/*`)) rmSync(path);
  await t.rejects(planRecovery(root), /nothing can be recovered/);
  rmSync(dataPaths(root).identity);
  await t.rejects(planRecovery(root), { code: 'data-damaged', message: /identity/ });
});

t.test(
  'recover: a partner is the only other one both in the group and by the records',
  async (t) => {
    const third = putRecord(memberKey('peer3'), memberRecord('peer3', 'node3'));
    const without = (peer: string) => ({ op: 'delete', key: memberKey(peer) }) as const;
    const cases = {
      'a third is in the group': { members: 3, operations: [without('peer3')] },
      'a third is joining': { members: 2, operations: [third] },
      'the other is not in the group': { members: 2, operations: [third, without('peer2')] },
      'the other has no record': { members: 2, operations: [without('peer2')] },
    } as const;
    for (const [name, options] of Object.entries(cases)) {
      const { root } = await nodeFiles(t, { writes: 1, ...options });
      t.equal((await planRecovery(root)).partner, undefined, name);
    }
  },
);
