import t from 'tap';
import { runCommand } from '../../../src/lib/linux/command.ts';

async function* blocks(count: number, error?: Error): AsyncGenerator<Uint8Array> {
  for (let index = 0; index < count; index++) yield Buffer.alloc(100_000);
  if (error) throw error;
}

t.test(
  'command: streamed input arrives whole, and a failure of either side is reported',
  async (t) => {
    t.equal(await runCommand('wc', ['-c'], { input: blocks(3) }), '300000\n');
    await t.rejects(runCommand('wc', [], { input: blocks(1, new Error('cut off')) }), /cut off/);
    await t.rejects(runCommand('false', [], { input: blocks(Infinity) }), {
      code: 'command-failed',
    });
  },
);
