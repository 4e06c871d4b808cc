/**
 * Measures a replicated volume: its speed, its memory and CPU use, and how long writes pause when
 * the host of the other copy dies.
 */

import { readFile } from 'node:fs/promises';
import { pause } from '../../../src/lab/wait.ts';
import { VolumeLab } from '../../../test/e2e/replicated-volumes/volume-lab.ts';
import { Workload, XFS_MIB } from '../../../test/e2e/replicated-volumes/workload.ts';
import { Writer } from '../../../test/e2e/replicated-volumes/writer.ts';
import { installRelease } from '../../../test/e2e/support/releases.ts';
import { buildProgram } from '../common/built-program.ts';
import { cpuSecondsOf } from '../common/hosts.ts';
import { limitRow } from '../common/limits.ts';
import { type Row, rowsTable } from '../common/report.ts';
import { fioRows, pgbenchRows } from './speed.ts';

const ROUNDS = 8;
/** Each round of fio leaves a file of 96 MiB, so the volume needs room for ROUNDS of those files. */
const FIO = { sizeMib: 1024 };

export async function benchVolumes(quick: boolean): Promise<Row[]> {
  const lab = await VolumeLab.start({ name: 'benchvolumes', program: await buildProgram() });
  const rows: Row[] = [];
  try {
    const workload = await Workload.start(lab, 'fio', FIO);
    await workload.healthy();
    rows.push(await memoryRow(workload, 'idle'));
    rows.push(...(await speedRows(workload, quick ? 1 : ROUNDS)));
    rows.push(await memoryRow(workload, 'after fio'));
    rows.push(...(await idleRows(workload, quick ? 2 : 20)));
    rows.push(await pauseRow(lab));
    return rows;
  } catch (error) {
    console.error(`${rowsTable(rows)}\n${await lab.keepEvidence()}`);
    throw error;
  } finally {
    await lab.end();
  }
}

/** Compares with release 0.5.0, which runs in a second lab during the measurement. */
async function speedRows(workload: Workload, rounds: number): Promise<Row[]> {
  const { program } = await installRelease('0.5.0');
  const released = await VolumeLab.start({ name: 'benchvol-old', nodes: 2, program });
  try {
    return [
      ...(await fioRows([workload, await Workload.start(released, 'fio', FIO)], rounds)),
      ...(await pgbenchRows([workload.lab, released], rounds)),
    ];
  } finally {
    await released.end();
  }
}

async function memoryRow(workload: Workload, when: string): Promise<Row> {
  const pids = await pidsOf(workload);
  const texts = await Promise.all(pids.map((pid) => readFile(`/proc/${pid}/smaps_rollup`, 'utf8')));
  const mib = (field: RegExp) =>
    (texts.reduce((sum, text) => sum + Number(field.exec(text)?.[1]), 0) / 1024).toFixed(1);
  return {
    what: `memory on both nodes, ${when}`,
    measured: `PSS ${mib(/^Pss:\s+(\d+)/m)} MiB, RSS ${mib(/^Rss:\s+(\d+)/m)} MiB in ${pids.length} processes`,
    goal: '30 MiB',
  };
}

async function cpuShare(pids: readonly number[], seconds: number): Promise<string> {
  const before = await cpuSecondsOf(pids);
  await pause(seconds * 1000);
  return `${((100 * ((await cpuSecondsOf(pids)) - before)) / seconds).toFixed(1)} % of a core`;
}

/** Measures idle CPU use with the workload, and then deletes the workload to measure without it. */
async function idleRows(workload: Workload, seconds: number): Promise<Row[]> {
  const { lab } = workload;
  const nodes = await Promise.all(lab.hosts.map((host) => lab.cluster.pid(host)));
  const programs = await cpuShare(await pidsOf(workload), seconds);
  const measured = await cpuShare(nodes, seconds);
  await workload.delete();
  await pause(seconds * 1000);
  const peer = `${await cpuShare(nodes, seconds)} without pod and volume`;
  return [
    { what: "idle CPU of the volume's programs", measured: programs, goal: 'none' },
    { what: 'idle CPU of the three Skein processes', measured, peer, goal: 'no more' },
  ];
}

async function pidsOf(workload: Workload): Promise<number[]> {
  // Leave out a supervisor's `sleep` process, which exits within a second.
  const lasting = (await workload.processes()).filter(
    ({ command }) => !command.includes('sleep 1'),
  );
  if (lasting.length === 0) throw new Error(`${workload.volume} has no processes`);
  return lasting.map(({ pid }) => pid);
}

async function pauseRow(lab: VolumeLab): Promise<Row> {
  const writer = await Writer.start(lab, 'writer', { sizeMib: XFS_MIB });
  const { other } = await writer.healthy();
  const pauseMs = await writer.pauseAt(() => lab.cutPower(other));
  await lab.mend();
  await writer.verify();
  return limitRow("pause of writes: power cut of the other copy's host", [pauseMs], {
    worstMs: 5_000,
  });
}
