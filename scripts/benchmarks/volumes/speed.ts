/** fio and pgbench on a replicated volume, in turns with a release's and beside the bare disk. */

import { runCommand } from '../../../src/lib/linux/command.ts';
import { pgbench, startPostgresql } from '../../../test/e2e/replicated-volumes/postgresql.ts';
import type { VolumeLab } from '../../../test/e2e/replicated-volumes/volume-lab.ts';
import { COPIES_DIRECTORY, type Workload } from '../../../test/e2e/replicated-volumes/workload.ts';
import { median, type Row } from '../common/report.ts';
import { type DiskFigures, measureDisk } from './fio.ts';

/** The same thing of this version, and of release 0.4.0. */
export type Pair<T> = readonly [own: T, released: T];

const FILE_MIB = 96;
const FIGURES = {
  writeMibPerSecond: { what: 'sequential write', unit: 'MiB/s', digits: 0 },
  readMibPerSecond: { what: 'sequential read', unit: 'MiB/s', digits: 0 },
  scatteredPerSecond: { what: 'random writes of 4 KiB', unit: 'a second', digits: 0 },
  fsyncMs: { what: 'write of 4 KiB and fsync', unit: 'ms', digits: 2 },
} as const satisfies Record<keyof DiskFigures, object>;
const CLIENTS = [1, 4];
const PGBENCH_SECONDS = 2;

/** Each volume needs room for `rounds` files. */
export async function fioRows(workloads: Pair<Workload>, rounds: number): Promise<Row[]> {
  const { lab } = workloads[0];
  const { primary: host } = await workloads[0].healthy();
  const onDisk = { host, sizeMib: FILE_MIB, directory: lab.directory };
  const [own = [], released = [], bare = []] = await withTwoCopies(workloads, () =>
    inTurns(rounds, [
      ...workloads.map((workload) => (round: number) => measureVolume(workload, `round${round}`)),
      (round) => measureDisk(lab.cluster, { ...onDisk, name: `round${round}` }),
    ]),
  );
  const rows = Object.entries(FIGURES).map(([key, { what, unit, digits }]): Row => {
    const of = (all: DiskFigures[]) => median(all.map((one) => one[key as keyof DiskFigures]));
    const show = (all: DiskFigures[]) => `${of(all).toFixed(digits)} ${unit}`;
    const beside = (all: DiskFigures[]) => `${show(all)} (${(of(own) / of(all)).toFixed(2)} x)`;
    return {
      what,
      measured: show(own),
      peer: `0.4.0: ${beside(released)}; bare disk: ${beside(bare)}`,
      goal: key === 'fsyncMs' ? '0.4 x of 0.4.0' : 'near 0.4.0',
    };
  });
  return [await writeThroughRow(workloads[0], 'fio'), ...rows];
}

/** Removes its servers afterwards. */
export async function pgbenchRows(labs: Pair<VolumeLab>, rounds: number): Promise<Row[]> {
  const start = (lab: VolumeLab, name: string, serviceIp: string) =>
    startPostgresql(lab, name, {
      name,
      serviceIp,
      scale: Math.max(...CLIENTS),
      host: lab.soundHost,
    });
  const local = await start(labs[0], 'local', '10.96.54.1');
  // One after the other: a volume times its disk when it is mounted.
  const replicated = [
    await start(labs[0], 'replicated', '10.96.54.2'),
    await start(labs[1], 'replicated', '10.96.54.2'),
  ] as const;
  const servers = [...replicated, local];
  const rows = [await writeThroughRow(replicated[0], 'pgbench')];
  for (const clients of CLIENTS) {
    const runs = servers.map(
      (server) => () => pgbench(server, { clients, seconds: PGBENCH_SECONDS }),
    );
    const rates = await withTwoCopies(replicated, () => inTurns(rounds, runs));
    const [own = 0, released = 0, onLocal = 0] = rates.map(median);
    const beside = (rate: number) => `${rate.toFixed(0)} (${(own / rate).toFixed(2)} x)`;
    rows.push({
      what: `pgbench, ${clients === 1 ? 'one client' : `${clients} clients`}`,
      measured: `${own.toFixed(0)} transactions a second`,
      peer: `0.4.0: ${beside(released)}; local volume: ${beside(onLocal)}`,
      goal: '0.6 x of a local volume',
    });
  }
  await Promise.all(servers.map((server) => server.delete()));
  return rows;
}

/** Each volume decides that for itself. */
async function writeThroughRow(workload: Workload, user: string): Promise<Row> {
  const { primary } = await workload.healthy();
  const image = `${COPIES_DIRECTORY}/${workload.volume}/image`;
  const attributes = await workload.lab.cluster.onHost(primary, ['lsattr', '-l', image]);
  const measured = attributes.includes('Synchronous_Updates') ? 'yes' : 'no';
  return { what: `the volume of ${user} writes through`, measured, goal: 'on a fast disk' };
}

async function measureVolume(workload: Workload, name: string): Promise<DiskFigures> {
  const { primary: host } = await workload.healthy();
  return measureDisk(workload.lab.cluster, {
    host,
    name,
    sizeMib: FILE_MIB,
    directory: `${COPIES_DIRECTORY}/${workload.volume}/mount/data`,
    dropCaches: () =>
      runCommand('dd', [`if=${workload.imageOn(host)}`, 'iflag=nocache', 'count=0']),
  });
}

/** Rejects if a volume has lost a copy during `measure`, which would flatter it. */
async function withTwoCopies<T>(
  workloads: readonly Workload[],
  measure: () => Promise<T>,
): Promise<T> {
  const epochs = async () =>
    (await Promise.all(workloads.map((one) => one.object())))
      .map(({ status }) => status?.epoch)
      .join();
  for (const workload of workloads) await workload.healthy();
  const before = await epochs();
  const figures = await measure();
  if ((await epochs()) === before) return figures;
  throw new Error('a copy was dropped under load, so the figures are not those of two copies');
}

/** Resolves with the samples of each of `runs`. */
async function inTurns<T>(
  rounds: number,
  runs: readonly ((round: number) => Promise<T>)[],
): Promise<T[][]> {
  const samples = runs.map((): T[] => []);
  for (let round = 0; round < rounds; round++) {
    for (const [index, run] of runs.entries()) samples[index]?.push(await run(round));
  }
  return samples;
}
