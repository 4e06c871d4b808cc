/** `scripts/bench footprint`: the memory of an idle node with every program that it needs. */

import { basename } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { processesIn } from '../../../src/lab/host-processes.ts';
import { hostOf } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';
import { buildProgram } from '../common/built-program.ts';
import { type BenchLab, startBenchLab } from '../common/lab.ts';
import type { Row } from '../common/report.ts';
import { type Pss, pssAmong } from './shared-memory.ts';

const HOST = 'node1';
/** After the releases of Skein's start, and the collection that Go forces every two minutes. */
const IDLE_MS = 150_000;
const QUICK_IDLE_MS = 15_000;
/** They keep the host's namespaces, and enter them. A real machine has none of them. */
const LAB_PROGRAMS = ['unshare', 'nsenter', 'sleep'];

/** Builds dist/, and measures the only node of a cluster. */
export async function benchFootprint(quick: boolean): Promise<Row[]> {
  const lab = await startBenchLab('benchnode', 1, { program: await buildProgram() });
  try {
    await pause(quick ? QUICK_IDLE_MS : IDLE_MS);
    const programs = await programsOf(lab);
    const sizes = await pssAmong([...programs.keys()]);
    const rows = [...Map.groupBy(sizes, ([pid]) => programs.get(pid))].map(([name, own]) => ({
      what: `PSS of ${name}`,
      measured: describe(own.map(([, size]) => size)),
      goal: 'none',
    }));
    const measured = describe([...sizes.values()]);
    return [{ what: 'PSS of an idle node with all programs', measured, goal: '220 MiB' }, ...rows];
  } finally {
    await lab.end();
  }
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

function describe(sizes: readonly Pss[]): string {
  const sum = (key: keyof Pss) => sizes.reduce((mib, size) => mib + size[key], 0);
  const [anonymous, file] = [sum('anonymousMib'), sum('fileMib')];
  return `${(anonymous + file).toFixed(1)} MiB (${anonymous.toFixed(1)} anonymous, ${file.toFixed(1)} of files)`;
}
