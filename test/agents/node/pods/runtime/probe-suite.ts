/** Commands that run to their end: probes and hooks. */

import type { Test } from 'tap';
import { sh, signal, TestContainer } from './commands.ts';
import type { TestDaemon } from './daemons.ts';

export function probeSuite(t: Test, daemon: TestDaemon): void {
  for (const kind of ['probe', 'hook'] as const) {
    const start = async () => {
      const container = await TestContainer.start(daemon);
      const options = { isProbe: kind === 'probe' };
      const run = (command: readonly string[], until = signal) =>
        daemon.runtime.execSync(container.id, command, options, until);
      return { container, run };
    };

    t.test(`${kind}: a command that took too long is killed with what it started`, async (t) => {
      const { container, run } = await start();
      const [first, second] = [new AbortController(), new AbortController()];
      const hang = (seconds: number, patience: AbortController) => {
        const script = `trap "" HUP TERM; sleep $((${seconds - 1} + 1)); sleep $((718 + 1))`;
        return t.rejects(run(sh(script), patience.signal), { code: 'aborted' });
      };
      const refused = [hang(711, first), hang(712, second)];
      await container.untilRuns('sleep 711');
      await container.untilRuns('sleep 712');
      second.abort();
      await container.untilEnded('sleep 712');
      t.ok(await container.runs('sleep 711'), 'a command that began at the same time runs on');
      first.abort();
      await Promise.all(refused);
      await container.untilEnded('sleep 711');
      t.notOk(await container.runs('sleep 719'), 'neither goes on with the next');
    });

    t.test(`${kind}: one that is given up before it began does not run on`, async (t) => {
      const { container, run } = await start();
      for (let waitMs = 0; waitMs < 60; waitMs += 10) {
        const patience = new AbortController();
        const refused = t.rejects(run(sh('sleep 721; true'), patience.signal), { code: 'aborted' });
        await new Promise((resolve) => setTimeout(resolve, waitMs));
        patience.abort();
        await refused;
      }
      await container.untilEnded('sleep 721');
    });

    t.test(`${kind}: 20 MB of output are cut short, and the exit code stays`, async (t) => {
      const { run } = await start();
      const command = sh('busybox head -c 20000000 /dev/zero; exit 3');
      t.same(await run(command), { exitCode: 3, output: '\0'.repeat(10 * 1024) });
    });

    t.test(`${kind}: a child that keeps the output open is not waited for`, async (t) => {
      const { container, run } = await start();
      t.same(await run(sh('echo up; sleep 731 & exit 2')), { exitCode: 2, output: 'up\n' });
      t.ok(await container.runs('sleep 731'), 'the child runs on');
    });

    t.test(`${kind}: a missing program is a failure of the command`, async (t) => {
      const { run } = await start();
      t.match(await run(['no-such-program']), { exitCode: 126, output: /no-such-program/ });
    });
  }
}
