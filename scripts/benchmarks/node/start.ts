/** `scripts/bench start`: the time until a node is Ready, beside a release and from the package. */

import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { DEFAULT_DATA_DIR } from '../../../src/control/client.ts';
import type { NodeStatusReport } from '../../../src/control/types.ts';
import { LabCluster, labDown, labUp } from '../../../src/lab/index.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { DebianHost } from '../../../test/e2e/support/debian-hosts.ts';
import { installRelease } from '../../../test/e2e/support/releases.ts';
import { buildDeb } from '../../lib/package/deb.ts';
import { withStage } from '../../lib/package/stage.ts';
import { buildProgram } from '../common/built-program.ts';
import { limitRow, timeOf } from '../common/limits.ts';
import { median, type Row } from '../common/report.ts';

/** The samples of one program. */
export type StartTimes = {
  /** Without data and without compiled code, as after an installation. */
  readonly firstMs: number[];
  /** After SIGTERM, with the compiled code that the first start has left. */
  readonly restartMs: number[];
  /** Whole calls of `skein status`, from the launcher to its exit. */
  readonly statusMs: number[];
};

const ROOT = join(import.meta.dirname, '../../..');
const LAB = 'benchstart';
const HOST = 'node1';
const STATUS_CALLS = 5;
/** Both programs save compiled code some seconds after their start. */
const SETTLE_MS = 5000;
const POLL_MS = 10;
const READY_DEADLINE_MS = 60_000;
const INSTALL = 'apt-get install -y --no-install-recommends /srv/package.deb';
/**
 * The hosts share this machine's disk. These flags keep its usage from evicting pods or deleting
 * images.
 */
const FLAGS = '--eviction-hard="memory.available<100Mi" --image-gc-high-threshold-percent=100';

/** Needs the Debian roots of scripts/lib/debian-roots.sh. */
export async function benchStart(quick: boolean): Promise<Row[]> {
  const release = await installRelease('0.4.0');
  const [own, former] = await measureStarts(await buildProgram(), release.program, quick ? 1 : 3);
  const beside = (what: string, figure: keyof StartTimes): Row => {
    const [ownMs, formerMs] = [median(own[figure]), median(former[figure])];
    return {
      what,
      measured: `median ${ownMs.toFixed(0)} ms of ${own[figure].length}`,
      peer: `0.4.0: ${formerMs.toFixed(0)} ms (${(ownMs / formerMs).toFixed(2)} x)`,
      goal: '0.5 x',
    };
  };
  const first = 'first `skein up`, until the node is Ready';
  return [
    { ...beside(first, 'firstMs'), ...limitRow(first, own.firstMs, { medianMs: 3000 }) },
    beside('restart, until the node is Ready', 'restartMs'),
    beside('one call of `skein status`', 'statusMs'),
    ...(await installations()),
  ];
}

/** Measures two programs, each the path of a `skein`, in turns on one host. */
async function measureStarts(
  one: string,
  other: string,
  rounds: number,
): Promise<[StartTimes, StartTimes]> {
  const noTimes = (): StartTimes => ({ firstMs: [], restartMs: [], statusMs: [] });
  const times: [StartTimes, StartTimes] = [noTimes(), noTimes()];
  try {
    const cluster = await startEmptyHost(LAB, one);
    for (let round = 0; round < rounds; round++) {
      await measureRound(cluster, one, times[0]);
      await measureRound(cluster, other, times[1]);
    }
    return times;
  } finally {
    await labDown(LAB, () => {});
  }
}

/** Starts a fresh lab of one host that has Docker and no node. The caller takes it down. */
export async function startEmptyHost(lab: string, program: string): Promise<LabCluster> {
  const report = () => {};
  await labDown(lab, report);
  await labUp({ name: lab, nodes: 1, program, report });
  const cluster = await LabCluster.open(lab);
  await cluster.stopHost(HOST);
  await cluster.onHost(HOST, [program, 'reset', '--yes']);
  return cluster;
}

/**
 * Measures a first start, a restart and `skein status`, and adds the samples to `times`. Leaves the
 * host without a node.
 */
export function measureRound(
  cluster: LabCluster,
  program: string,
  times: StartTimes,
): Promise<void> {
  return withStage(async (cache) => {
    const variable = `NODE_COMPILE_CACHE=${cache}`;
    const up = ['env', variable, program, 'up', `--advertise-address=${cluster.address(HOST)}`];
    const dataDir = `${cluster.directory(HOST)}/root${DEFAULT_DATA_DIR}`;
    const status = () => runCommand('env', [variable, program, 'status', `--data-dir=${dataDir}`]);
    times.firstMs.push(await timeStart(cluster, up, () => pause(SETTLE_MS)));
    const callStatus = async () => {
      // The first call compiles the command, and gives the node time to finish its start.
      await status();
      for (let call = 0; call < STATUS_CALLS; call++) times.statusMs.push(await timeOf(status));
    };
    times.restartMs.push(await timeStart(cluster, up, callStatus));
    await cluster.onHost(HOST, ['env', variable, program, 'reset', '--yes']);
  });
}

/** Resolves with the time from the start of `up` to a Ready node, after `whileReady` and a stop. */
async function timeStart(
  cluster: LabCluster,
  up: readonly string[],
  whileReady?: () => Promise<void>,
): Promise<number> {
  const script = 'echo $$; exec "$@" > /dev/null 2>&1';
  const node = await cluster.spawnOnHost(HOST, ['sh', '-c', script, 'sh', ...up]);
  const ended = once(node, 'exit');
  const [pid] = await once(node.stdout ?? node, 'data');
  const startMs = performance.now();
  while (!isReady(await cluster.status(HOST))) {
    if (node.exitCode !== null || performance.now() - startMs > READY_DEADLINE_MS) {
      throw new Error(`no Ready node came of: ${up.join(' ')}`);
    }
    await pause(POLL_MS);
  }
  const readyMs = performance.now() - startMs;
  await whileReady?.();
  await cluster.onHost(HOST, ['sh', '-c', `kill ${pid}`]);
  await ended;
  return readyMs;
}

/**
 * The Node's Ready condition survives a restart, so it is not enough. The health checks pass only
 * when the new process has loaded its state, has a quorum, and has listed Docker's containers.
 */
function isReady(status: NodeStatusReport | undefined): boolean {
  if (status === undefined) return false;
  return (
    status.health.every(({ ok }) => ok) && status.members.some(({ ready }) => ready === 'True')
  );
}

async function installations(): Promise<Row[]> {
  await using cleanup = new AsyncDisposableStack();
  const architecture = process.arch === 'x64' ? 'amd64' : 'arm64';
  const deb = await withStage(async (out) => readFile(await buildDeb(ROOT, out, architecture)));
  const owner = { teardown: (end: () => Promise<void>) => cleanup.defer(end) };
  const hosts = await DebianHost.start(owner, 'benchdebian', ['bookworm', 'trixie']);
  const [first, second] = hosts as [DebianHost, DebianHost];
  for (const { root } of hosts) await writeFile(`${root}/srv/package.deb`, deb);
  const upMs = await timeOf(async () => {
    await first.run(INSTALL);
    await first.type(`skein up ${FLAGS}`);
  });
  await second.run(INSTALL);
  const token = await first.run('skein token create');
  const joinMs = await timeOf(() => second.run(`skein join ${token} --service ${FLAGS}`));
  const what = 'Debian 12: installation with Docker and `skein up`, until the node is Ready';
  return [
    limitRow(what, [upMs], { worstMs: 60_000 }),
    limitRow('Debian 13: `skein join`, until the node is Ready', [joinMs], { worstMs: 5000 }),
  ];
}
