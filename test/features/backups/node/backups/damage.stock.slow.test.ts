import { dirname } from 'node:path';
import t from 'tap';
import { listRuns } from '../../../../../src/features/backups/restic/layout.ts';
import { stockProgram } from '../../../../support/stock-program.ts';
import { testDamage } from './damage.ts';
import { Writer } from './writer.ts';

t.setTimeout(0);
const { PATH } = process.env;
process.env['PATH'] = `${dirname(stockProgram('restic'))}:${PATH}`;
t.teardown(() => Object.assign(process.env, { PATH }));
testDamage(t);

t.test('backups: a repaired run is partial, and keeps what is left', { timeout: 0 }, async (t) => {
  const writer = await Writer.start(t, 'mkdir a z; echo data > a/file; touch z/file');
  const { snapshot } = await writer.saveRun('first');
  await writer.command('repair', 'packs', await writer.damageFolder(snapshot, 'z'));
  await writer.command('repair', 'snapshots', '--forget');
  t.match(await listRuns(writer.restic), [{ isComplete: false }]);
  await writer.perform('first', {
    action: 'Prune',
    retention: { last: 1 },
    timeZone: 'UTC',
    inUse: [],
  });
  t.equal(await writer.command('dump', '--tag=part=volume', 'latest', '/a/file'), 'data\n');
});
