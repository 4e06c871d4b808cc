import { glob, rm, stat } from 'node:fs/promises';
import t from 'tap';
import { Writer } from './writer.ts';

t.setTimeout(0);

t.test('backups: the check after a run notices a lost pack', { timeout: 0 }, async (t) => {
  const writer = await Writer.start(t, 'head -c 1M /dev/urandom > file');
  const { saved: state } = await writer.perform('first', { action: 'State' });
  await writer.saveVolume('first');
  await t.resolves(writer.restic.check());
  for await (const path of glob(`${writer.url}/data/*/*`)) {
    if ((await stat(path)).size > 100_000) await rm(path);
  }
  const parts = { state, volumes: [], images: [], failed: [] };
  t.match(await writer.perform('first', { action: 'Index', parts }), {
    isDamaged: true,
    message: 'does not exist',
  });
});
