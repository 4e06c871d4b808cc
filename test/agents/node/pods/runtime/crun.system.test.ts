/** Runs the runtime conformance suite under crun, and tests where crun's exec differs from runc's. */

import { readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { readProcessStat } from '../../../../../src/lib/linux/process-stat.ts';
import { until } from '../../../../support/dockerd.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { PIPES, sh, signal, TestContainer } from './commands.ts';
import { runtimeConformance } from './conformance.ts';
import { DAEMONS, startDaemon } from './daemons.ts';
import { runSandbox } from './requests.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);

const SCORE = 700;
/** The handlers that run runc, although the default is crun. */
const RUNC = { docker: 'runc', containerd: 'plain' };
const SCORED = { resources: { oomScoreAdj: SCORE } };
/** Writes its own `oom_score_adj` to /tmp/score again and again. */
const REPORTING =
  'while :; do read score </proc/self/oom_score_adj; echo $score >/tmp/score; sleep 0.1; done';

for (const name of DAEMONS) {
  await t.test(`crun under ${name}`, { timeout: 120_000, jobs: 4 }, async (t) => {
    const daemon = await startDaemon(t, name, { runtime: 'crun' });
    const { runtime } = daemon;
    // The score is read from outside: any command in the container would correct it.
    const start = async () => {
      const container = await TestContainer.start(daemon, 'sleep 1000', SCORED);
      const file = `/proc/${(await runtime.inspect(container.id, signal))?.pid}/root/tmp/score`;
      const hasScore = async () => Number(await readFile(file, 'utf8').catch(() => '')) === SCORE;
      return { container, untilScored: () => until('the child has the score', 30_000, hasScore) };
    };
    const leaving = sh(`${REPORTING} >/dev/null 2>&1 &`);

    t.test('the runtime conformance suite', { jobs: 6 }, (t) => runtimeConformance(t, runtime));

    t.test('crun: a probe gets the OOM score, and is killed with its children', async (t) => {
      const { container, untilScored } = await start();
      const patience = new AbortController();
      const command = sh(`${REPORTING} & sleep 711; true`);
      const result = runtime.execSync(container.id, command, { isProbe: true }, patience.signal);
      const refused = t.rejects(result, { code: 'aborted' });
      await untilScored();
      patience.abort();
      await refused;
      await container.untilEnded('sleep 711');
    });

    t.test('crun: what a hook leaves running has the OOM score too', async (t) => {
      const { container, untilScored } = await start();
      t.has(await runtime.execSync(container.id, leaving, {}, signal), { exitCode: 0 });
      await untilScored();
    });

    t.test('crun: what a session leaves running has the OOM score too', async (t) => {
      const { container, untilScored } = await start();
      await runtime.exec(container.id, { ...PIPES, stdin: false, command: leaving }, signal);
      await t.resolves(untilScored());
    });

    t.test("runc: a process that has chosen the shim's OOM score keeps it", async (t) => {
      const id = await daemon.run('sleep 1000', {
        ...SCORED,
        ...(await runSandbox(runtime, { handler: RUNC[runtime.name] })),
      });
      const pid = (await runtime.inspect(id, signal))?.pid ?? 0;
      const fileOf = (one: number | undefined) => `/proc/${one}/oom_score_adj`;
      // Lowering a score needs a capability that the machine may withhold, so the shim's is raised.
      for (const one of [pid, (await readProcessStat(pid))?.parent]) {
        await writeFile(fileOf(one), '900');
      }
      await runtime.execSync(id, ['sleep', '1'], {}, signal);
      t.equal(Number(await readFile(fileOf(pid), 'utf8')), 900);
    });
  });
}
