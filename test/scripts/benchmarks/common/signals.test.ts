/** The cleanup of a benchmark's part, with and without Ctrl-C. */

import { spawnSync } from 'node:child_process';
import t from 'tap';

const SIGNALS = new URL('../../../../scripts/benchmarks/common/signals.ts', import.meta.url);

/** Runs a part that fails when its cleanup begins, or at once if it is not interrupted. */
function runPart(isInterrupted: boolean) {
  const program = `
    import { setImmediate as turn } from 'node:timers/promises';
    import { endAtDisposalOrSignal } from '${SIGNALS}';
    let hasServer = true;
    try {
      await using _ = endAtDisposalOrSignal(async () => {
        hasServer = false;
        for (let count = 0; count < 10; count++) await turn();
        console.log('cleaned up');
      });
      if (${isInterrupted}) process.kill(process.pid, 'SIGINT');
      while (${isInterrupted} && hasServer) await turn();
      throw new Error('the server is gone');
    } catch {}
    console.log('next part');`;
  const args = ['--input-type=module', '--eval', program];
  return spawnSync(process.execPath, args, { encoding: 'utf8' });
}

t.test('bench: a part that fails is cleaned up before the next one starts', async (t) => {
  t.has(runPart(false), { status: 0, stdout: 'cleaned up\nnext part\n' });
});

t.test('bench: after Ctrl-C a part is cleaned up once, and no other starts', async (t) => {
  t.has(runPart(true), { status: 1, stdout: 'cleaned up\n' });
});
