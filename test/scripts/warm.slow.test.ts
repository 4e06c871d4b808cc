/** What scripts/lib/warm.ts leaves in the compile cache of a checkout. */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import t from 'tap';
import { runCommand } from '../../src/lib/linux/command.ts';
import { testdir } from '../support/testdir.ts';

const SCRIPTS = join(import.meta.dirname, '../../scripts');

t.setTimeout(0);

t.test('warm: a node and a short command each find their folder in the cache', async (t) => {
  const cache = testdir(t);
  const env = { PATH: process.env['PATH'], NODE_COMPILE_CACHE: cache };
  await runCommand(process.execPath, [`${SCRIPTS}/lib/warm.ts`], { env, deadlineMs: 180_000 });
  const warmed = await readdir(cache);
  const [first, second] = await Promise.all(warmed.map((name) => readdir(`${cache}/${name}`)));
  t.strictSame(second, first, 'both folders have the same modules');
  for (const command of ['up', 'status']) {
    await runCommand(`${SCRIPTS}/skein`, [command, '--help'], { env });
    t.strictSame(await readdir(cache), warmed, `skein ${command} adds no folder`);
  }
});
