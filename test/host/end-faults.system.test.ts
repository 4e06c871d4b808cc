import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import t from 'tap';
import { openLeases } from '../../src/faults/lease.ts';
import { stopFaults } from '../../src/features/chaos/node/stop-faults.ts';
import { removeFaults } from '../../src/host/end-faults.ts';
import { leaseDirectory, testLease } from '../faults/support/lease.ts';
import { scratch } from '../support/data-dir.ts';

const experiment = { kind: 'PodChaos', namespace: 'shop', name: 'x' };
const noteOf = (faultKind: string) => ({
  node: 'n',
  faultKind,
  experiment: { ...experiment, uid: '1' },
});

t.test('faults: a stop keeps the reason and the probes, and a reset leaves nothing', async (t) => {
  const runDirectory = await leaseDirectory(t);
  const fault = await testLease(t, { runDirectory, note: noteOf('PodChaos') });
  const probe = await testLease(t, { runDirectory, note: noteOf('Probe') });
  t.same(await stopFaults(runDirectory), [{ node: 'n', experiment, failures: [] }]);
  t.match([fault.state(), probe.state()], [{ reason: 'Stopped' }, { kind: 'active' }]);
  const expired = await testLease(t, { runDirectory, note: noteOf('PodChaos') });
  await expired.end('LeaseExpired');
  t.same(await stopFaults(runDirectory), []);
  t.match(expired.state(), { reason: 'Stopped' }, 'it must not be ordered again');
  await removeFaults(runDirectory);
  t.notOk(existsSync(runDirectory));
});

t.test('faults: a reset keeps an inverse that fails, and the next one runs it again', async (t) => {
  const [runDirectory, mended] = [await leaseDirectory(t), join(await scratch(t), 'mended')];
  const lease = await testLease(t, { runDirectory, note: noteOf('PodChaos') });
  await lease.change({ name: 'rule', apply: ['true'], undo: ['cat', mended] });
  await t.rejects(removeFaults(runDirectory), /^rule: .*No such file/);
  t.equal(openLeases(runDirectory).length, 1);
  writeFileSync(mended, '');
  await removeFaults(runDirectory);
  t.notOk(existsSync(runDirectory));
});
