/** `scripts/bench footprint`: the memory of an idle node with every program that it needs. */

import { basename } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { RuntimeName } from '../../../agents/node/pods/ports.ts';
import { processesIn } from '../../../src/lab/host-processes.ts';
import { labDown } from '../../../src/lab/index.ts';
import { hostOf } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { buildProgram } from '../common/built-program.ts';
import { type BenchLab, startBenchLab } from '../common/lab.ts';
import type { Row } from '../common/report.ts';
import { endAtDisposalOrSignal } from '../common/signals.ts';
import { type Pss, pssAmong } from './shared-memory.ts';

const HOST = 'node1';
/**
 * How long the nodes idle. By then Skein has released the garbage of its first snapshot, and
 * containerd has released its startup garbage. For that, Go needs two of the collections that it
 * forces every two minutes.
 */
const IDLE_MS = 20 * 60_000;
const SAMPLE_MS = 30_000;
/**
 * The lab's own programs, which hold and enter the host's namespaces. They are not counted, because
 * a real machine does not run them.
 */
const LAB_PROGRAMS = ['unshare', 'nsenter', 'sleep'];

/** Builds dist/, and measures two clusters of one node side by side: on containerd and on Docker. */
export async function benchFootprint(quick: boolean): Promise<Row[]> {
  const program = await buildProgram();
  const cleanup = new AsyncDisposableStack();
  await using _ = endAtDisposalOrSignal(() => cleanup.disposeAsync());
  const start = (runtime: RuntimeName) => {
    const name = `f-${runtime}`;
    cleanup.defer(() => labDown(name, () => {}));
    return startBenchLab(name, 1, { program, runtime });
  };
  const [docker, containerd] = [await start('docker'), await start('containerd')];
  const samples = quick ? 1 : IDLE_MS / SAMPLE_MS;
  const [onDocker, onContainerd] = await Promise.all([
    settledSizes(docker, samples),
    settledSizes(containerd, samples),
  ]);
  const [ours, peer] = [sumOf(onContainerd.values()), sumOf(onDocker.values())];
  const anonymous = ({ anonymousMib }: Pss) => `${anonymousMib.toFixed(1)} MiB`;
  const row = (what: string, size: Pss, goal = 'none'): Row => ({
    what,
    measured: describe(size),
    goal,
  });
  return [
    {
      ...row('with containerd: PSS of an idle node with all programs', ours, '200 MiB'),
      peer: `with Docker: ${describe(peer)}`,
    },
    {
      what: 'with containerd: its anonymous memory',
      measured: anonymous(ours),
      peer: `with Docker: ${anonymous(peer)}`,
      goal: '95 MiB',
    },
    ...[...onContainerd].map(([name, size]) => row(`with containerd: PSS of ${name}`, size)),
    row('PSS of an idle node with Docker and all programs', peer),
    ...[...onDocker].map(([name, size]) => row(`PSS of ${name}, with Docker`, size)),
  ];
}

/**
 * Returns the sizes of the last sample, except that each program's file-backed memory is its
 * maximum over all samples. Some kernels drop unused file pages even when memory is free, which
 * should not make a program look smaller.
 */
async function settledSizes(lab: BenchLab, samples: number): Promise<Map<string, Pss>> {
  const fileMibMax = new Map<string, number>();
  const sizes = new Map<string, Pss>();
  for (let taken = 0; taken < samples; taken++) {
    await pause(SAMPLE_MS);
    sizes.clear();
    for (const [name, size] of await sizesOf(lab)) {
      const fileMib = Math.max(size.fileMib, fileMibMax.get(name) ?? 0);
      fileMibMax.set(name, fileMib);
      sizes.set(name, { ...size, fileMib });
    }
  }
  return sizes;
}

/** Returns the size of each program of the host. */
async function sizesOf(lab: BenchLab): Promise<Map<string, Pss>> {
  const programs = await programsOf(lab);
  const sizes = await pssAmong([...programs.keys()]);
  const groups = Map.groupBy(sizes, ([pid]) => programs.get(pid) ?? '');
  return new Map([...groups].map(([name, own]) => [name, sumOf(own.map(([, size]) => size))]));
}

/** Returns the name of the program of each process on the host, by pid. */
async function programsOf(lab: BenchLab): Promise<Map<number, string>> {
  const { netns } = hostOf((await loadLab(lab.name)).plan, HOST);
  const [skein, init] = [await lab.skeinPid(HOST), await lab.initPid(HOST)];
  const programs = new Map([[skein, 'Skein']]);
  for (const { pid, command } of await processesIn(netns)) {
    const name = basename(command.split(' ')[0] ?? '');
    if (pid !== skein && pid !== init && !LAB_PROGRAMS.includes(name))
      programs.set(pid, `\`${name}\``);
  }
  return programs;
}

function sumOf(sizes: Iterable<Pss>): Pss {
  const all = [...sizes];
  const sum = (key: keyof Pss) => all.reduce((mib, size) => mib + size[key], 0);
  return { anonymousMib: sum('anonymousMib'), fileMib: sum('fileMib') };
}

function describe({ anonymousMib, fileMib }: Pss): string {
  return `${(anonymousMib + fileMib).toFixed(1)} MiB (${anonymousMib.toFixed(1)} anonymous, ${fileMib.toFixed(1)} of files)`;
}
