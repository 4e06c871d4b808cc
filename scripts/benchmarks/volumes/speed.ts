/** fio and pgbench on a replicated volume, in turns with a release's and beside the bare disk. */

import { runCommand } from '../../../src/lib/linux/command.ts';
import { pgbench, startPostgresql } from '../../../test/e2e/replicated-volumes/postgresql.ts';
import type { VolumeLab } from '../../../test/e2e/replicated-volumes/volume-lab.ts';
import { COPIES_DIRECTORY, type Workload } from '../../../test/e2e/replicated-volumes/workload.ts';
import type { Row } from '../common/report.ts';
import { diskRows, inTurns, PGBENCH_SECONDS, pgbenchRow } from './compare.ts';
import { type DiskFigures, measureDisk } from './fio.ts';

/** A value for this version, and the corresponding value for release 0.5.0. */
export type Pair<T> = readonly [own: T, released: T];

const FILE_MIB = 96;
const CLIENTS = [1, 4];

/** Each volume needs room for `rounds` files. */
export async function fioRows(workloads: Pair<Workload>, rounds: number): Promise<Row[]> {
  const { lab } = workloads[0];
  const { primary: host } = await workloads[0].healthy();
  const onDisk = { sizeMib: FILE_MIB, directory: lab.directory };
  const figures = await withTwoCopies(workloads, () =>
    inTurns(rounds, [
      ...workloads.map((workload) => (round: number) => measureVolume(workload, `round${round}`)),
      (round) =>
        measureDisk((args) => lab.cluster.onHost(host, args), { ...onDisk, name: `round${round}` }),
    ]),
  );
  return [await pathRow(workloads, 'fio'), ...diskRows(figures)];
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
  // Start them one after the other, because a volume measures its disk's speed when it is mounted.
  const replicated = [
    await start(labs[0], 'replicated', '10.96.54.2'),
    await start(labs[1], 'replicated', '10.96.54.2'),
  ] as const;
  const servers = [...replicated, local];
  const rows = [await pathRow(replicated, 'pgbench')];
  for (const clients of CLIENTS) {
    const runs = servers.map(
      (server) => () => pgbench(server, { clients, seconds: PGBENCH_SECONDS }),
    );
    const rates = await withTwoCopies(replicated, () => inTurns(rounds, runs));
    rows.push(pgbenchRow(clients, rates));
  }
  await Promise.all(servers.map((server) => server.delete()));
  return rows;
}

/**
 * The row that shows each volume's I/O path: its device, and whether it writes through or flushes.
 * Each volume chooses its path itself, and different paths give different figures.
 */
async function pathRow([own, released]: Pair<Workload>, user: string): Promise<Row> {
  return {
    what: `the path of the volume of ${user}`,
    measured: await pathOf(own),
    peer: `0.5.0: ${await pathOf(released)}`,
    goal: 'writing through on a fast disk',
  };
}

async function pathOf(workload: Workload): Promise<string> {
  const { primary } = await workload.healthy();
  const image = `${COPIES_DIRECTORY}/${workload.volume}/image`;
  const attributes = await workload.lab.cluster.onHost(primary, ['lsattr', '-l', image]);
  const mount = `${COPIES_DIRECTORY}/${workload.volume}/mount`;
  const source = await workload.lab.cluster.onHost(primary, ['findmnt', '-no', 'SOURCE', mount]);
  const device = source.startsWith('/dev/nbd') ? 'NBD device' : 'loop device';
  const mode = attributes.includes('Synchronous_Updates') ? 'writing through' : 'flushing';
  return `${device}, ${mode}`;
}

async function measureVolume(workload: Workload, name: string): Promise<DiskFigures> {
  const { primary: host } = await workload.healthy();
  return measureDisk((args) => workload.lab.cluster.onHost(host, args), {
    name,
    sizeMib: FILE_MIB,
    directory: `${COPIES_DIRECTORY}/${workload.volume}/mount/data`,
    dropCaches: () =>
      runCommand('dd', [`if=${workload.imageOn(host)}`, 'iflag=nocache', 'count=0']),
  });
}

/**
 * Rejects if a volume has lost a copy during `measure`, because one copy would make it look faster.
 */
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
