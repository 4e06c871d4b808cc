/** Commands in containers under the machine's crun, where it differs from runc. */

import { readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { correctOomScores } from '../../../../../agents/node/pods/runtime/docker/exec-oom-score.ts';
import { readProcessStat } from '../../../../../src/lib/linux/process-stat.ts';
import { startDockerd, until } from '../../../../support/dockerd.ts';

t.setTimeout(180_000);

const SCORE = 700;
const dockerd = await startDockerd({ daemon: 'machine', runtime: 'crun' });
t.teardown(() => dockerd.stop());
await dockerd.importBusybox('busybox:1');
const runtime = createDockerRuntime({ socketPath: dockerd.socketPath });
const { signal } = new AbortController();
const id = await runtime.createContainer(
  {
    name: 'host',
    image: 'busybox:1',
    labels: {},
    command: ['sleep', '1000'],
    network: 'private',
    ipc: 'private',
    pid: 'private',
    resources: { oomScoreAdj: SCORE },
  },
  signal,
);
await runtime.start(id, signal);

/** The `oom_score_adj` of the container's `sleep <seconds>`; undefined if there is none. */
async function scoreOf(seconds: number): Promise<number | undefined> {
  const { Processes } = await dockerd.docker.getContainer(id).top({ ps_args: '-eo pid,args' });
  const found = (Processes as string[][]).find((row) => row.at(-1) === `sleep ${seconds}`);
  const text = found && (await readFile(`/proc/${found[0]}/oom_score_adj`, 'utf8').catch(() => {}));
  return text ? Number(text) : undefined;
}

t.test(
  'crun: a probe gets the OOM score of its container, and is killed with its children',
  async (t) => {
    const patience = new AbortController();
    const command = ['sh', '-c', 'sleep 711; true'];
    const result = runtime.execSync(id, command, { isProbe: true }, patience.signal);
    const refused = t.rejects(result, { code: 'aborted' });
    await until('the child has the score', 30_000, async () => (await scoreOf(711)) === SCORE);
    patience.abort();
    await refused;
    await until('the child has ended', 30_000, async () => (await scoreOf(711)) === undefined);
  },
);

t.test('crun: what a hook or a session leaves running has the OOM score too', async (t) => {
  const leaving = (seconds: number) => ['sh', '-c', `sleep ${seconds} >/dev/null 2>&1 &`];
  t.has(await runtime.execSync(id, leaving(721), {}, signal), { exitCode: 0 });
  await until("the hook's child has it", 30_000, async () => (await scoreOf(721)) === SCORE);
  const streams = { stdin: false, stdout: true, stderr: true, tty: false };
  await runtime.exec(id, { ...streams, command: leaving(722) }, signal);
  await until("the session's child has it", 30_000, async () => (await scoreOf(722)) === SCORE);
});

t.test("runc: a process that has chosen the shim's OOM score keeps it", async (t) => {
  const container = await dockerd.docker.createContainer({
    Image: 'busybox:1',
    Cmd: ['sleep', '1000'],
    HostConfig: { Runtime: 'runc', NetworkMode: 'none', OomScoreAdj: SCORE },
  });
  await container.start();
  const { Pid } = (await container.inspect()).State;
  const fileOf = (pid: number | undefined) => `/proc/${pid}/oom_score_adj`;
  // Lowering a score needs a capability that the machine may withhold, so the shim's is raised.
  for (const pid of [Pid, (await readProcessStat(Pid))?.parent])
    await writeFile(fileOf(pid), '900');
  await correctOomScores(container, async () => {});
  t.equal(Number(await readFile(fileOf(Pid), 'utf8')), 900);
});
