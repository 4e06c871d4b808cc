import { readdir, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { dataPaths, readClusterFile } from '../../src/data-directory/data-dir.ts';
import { holdsLostWrites, maybeKeepRefusedLog } from '../../src/data-directory/former-files.ts';
import {
  explainRefusal,
  maybeSaveRefusal,
  requireNoRefusal,
} from '../../src/data-directory/lasting-refusal.ts';
import { clearMachineRecord, writeMachineRecord } from '../../src/data-directory/machine-record.ts';
import { systemClock as clock } from '../../src/lib/clock.ts';
import { SkeinError } from '../../src/lib/errors.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import { recoverNode } from '../../src/recovery/recover.ts';
import { verifyDataDir } from '../../src/recovery/verify.ts';
import { nodeFiles } from '../support/data-dir.ts';

async function endedBy(t: Test, code: 'rolled-back' | 'disk-failed'): Promise<string> {
  const { root } = await nodeFiles(t, { writes: 3 });
  await maybeSaveRefusal({ clock, log }, root, new SkeinError(code, 'the cause'));
  return root;
}

t.test('refusal: it ends every start until a recovery, and no other failure does', async (t) => {
  await t.resolves(requireNoRefusal(await endedBy(t, 'disk-failed')));
  const root = await endedBy(t, 'rolled-back');
  await t.rejects(requireNoRefusal(root), /the cause.*reset --yes --keep-pods.*skein join/);
  t.match(await verifyDataDir(root), { intact: false, findings: [{ what: /refused: the cause/ }] });
  await recoverNode(root, { nowMs: 0 });
  t.ok((await verifyDataDir(root)).intact);
  await t.resolves(requireNoRefusal(root));
});

t.test("refusal: it is explained also if only the machine's record shows it", async (t) => {
  t.match(await explainRefusal(await endedBy(t, 'rolled-back')), { message: /the cause/ });
  const { root, cluster, machine } = dataPaths(await endedBy(t, 'disk-failed'));
  t.teardown(() => clearMachineRecord(machine));
  const {
    clusterId = '',
    node = '',
    peer = '',
    starts = 0,
  } = (await readClusterFile(cluster)) ?? {};
  await writeMachineRecord(machine, { clusterId, node, peer, start: starts });
  t.equal(await explainRefusal(root), undefined);
  await writeMachineRecord(machine, { clusterId, node, peer, start: starts + 1 });
  t.match(await explainRefusal(root), { message: /is an older copy/ });
});

t.test('refusal: damage to its file does not end it', async (t) => {
  const root = await endedBy(t, 'rolled-back');
  await writeFile(`${root}/refusal.json`, '{');
  await t.rejects(requireNoRefusal(root), /is refused/);
});

t.test('refusal: a reset keeps the log of a refused node only, also when repeated', async (t) => {
  const keptIn = async (root: string) => {
    await maybeKeepRefusedLog(dataPaths(root));
    return (await readdir(root)).filter((name) => holdsLostWrites(root, name));
  };
  t.strictSame(await keptIn(await endedBy(t, 'disk-failed')), []);
  const root = await endedBy(t, 'rolled-back');
  const [kept] = await keptIn(root);
  t.strictSame(await keptIn(root), [kept]);
  t.match(await verifyDataDir(`${root}/${kept}`), { intact: true });
});
