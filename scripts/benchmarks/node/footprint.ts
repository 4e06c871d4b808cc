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
/** By then Skein has released the garbage of its start. */
const EARLY_MS = 150_000;
/**
 * By then Skein has released the garbage of its first snapshot, and containerd the garbage of its
 * start, for which Go needs two of the collections that it forces every two minutes.
 */
const SETTLED_MS = 20 * 60_000;
const QUICK_MS = 15_000;
/** They keep the host's namespaces, and enter them. A real machine has none of them. */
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
  const measureAfter = async (waitMs: number) => {
    await pause(quick ? QUICK_MS : waitMs);
    return { onDocker: await sizesOf(docker), onContainerd: await sizesOf(containerd) };
  };
  const early = await measureAfter(EARLY_MS);
  const { onDocker, onContainerd } = await measureAfter(SETTLED_MS - EARLY_MS);
  const [ours, peer] = [allOf(onContainerd), allOf(onDocker)];
  const anonymous = (sizes: readonly Pss[]) => `${sumOf(sizes, 'anonymousMib').toFixed(1)} MiB`;
  const row = (what: string, sizes: readonly Pss[], goal = 'none'): Row => ({
    what,
    measured: describe(sizes),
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
    {
      ...row('with containerd: PSS soon after the start', allOf(early.onContainerd)),
      peer: `with Docker: ${describe(allOf(early.onDocker))}`,
    },
    ...[...onContainerd].map(([name, sizes]) => row(`with containerd: PSS of ${name}`, sizes)),
    row('PSS of an idle node with Docker and all programs', peer),
    ...[...onDocker].map(([name, sizes]) => row(`PSS of ${name}, with Docker`, sizes)),
  ];
}

/** Returns the sizes of the host's processes, by the name of their program. */
async function sizesOf(lab: BenchLab): Promise<Map<string, Pss[]>> {
  const programs = await programsOf(lab);
  const sizes = await pssAmong([...programs.keys()]);
  const groups = Map.groupBy(sizes, ([pid]) => programs.get(pid) ?? '');
  return new Map([...groups].map(([name, own]) => [name, own.map(([, size]) => size)]));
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

const allOf = (programs: Map<string, Pss[]>): Pss[] => [...programs.values()].flat();

function sumOf(sizes: readonly Pss[], key: keyof Pss): number {
  return sizes.reduce((mib, size) => mib + size[key], 0);
}

function describe(sizes: readonly Pss[]): string {
  const [anonymous, file] = [sumOf(sizes, 'anonymousMib'), sumOf(sizes, 'fileMib')];
  return `${(anonymous + file).toFixed(1)} MiB (${anonymous.toFixed(1)} anonymous, ${file.toFixed(1)} of files)`;
}
