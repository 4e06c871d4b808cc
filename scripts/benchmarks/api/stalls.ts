/**
 * Measures the longest turn of the event loop, in CPU time, under the largest requests and
 * workloads. The workloads are the test files that measure turns (test/support/longest-turn.ts).
 * Each file runs in a new process.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { text } from 'node:stream/consumers';
import type { TimedTurn } from '../../../test/support/longest-turn.ts';
import { tableOf } from '../../lib/markdown-table.ts';

/** The turns of one file, and the baseline time (see `peerMs`) measured just before them. */
export type FileTurns = {
  readonly file: string;
  readonly peerMs: number;
  readonly turns: readonly TimedTurn[];
};

const ROOT = new URL('../../../', import.meta.url).pathname;
const MEASURES = /^import \{ (measureTurns|askWithoutStall)\b/m;
/** The goal for the longest time that any request may block the event loop. */
const GOAL_MS = 100;
/** Leaves room for a garbage collection, and for code that is not compiled yet. */
const LIMIT_MS = 2 * GOAL_MS;
const PEER_ROUNDS = 9;

/** Runs the files, and reports a table for each. Throws if one fails or measures nothing. */
export async function measureStalls(report: (table: string) => void): Promise<FileTurns[]> {
  const measured: FileTurns[] = [];
  const files = globSync('test/**/*.test.ts', { cwd: ROOT });
  for (const file of files.sort()) {
    if (!MEASURES.test(await readFile(`${ROOT}${file}`, 'utf8'))) continue;
    const one = { file, peerMs: peerMs(), turns: await turnsOf(file) };
    report(`${file}\n${stallsTable([one], Number.POSITIVE_INFINITY)}\n`);
    measured.push(one);
  }
  return measured;
}

/** A table of the `count` longest turns of each file. Pure. */
export function stallsTable(measured: readonly FileTurns[], count: number): string {
  const rows = measured.flatMap(({ turns, peerMs }) =>
    turns
      .toSorted((a, b) => b.longestMs - a.longestMs)
      .slice(0, count)
      .map(({ what, longestMs, limitMs }) => [
        what,
        `${longestMs.toFixed(0)} ms`,
        limitMs === undefined ? `${GOAL_MS} ms (${LIMIT_MS})` : `${limitMs} ms`,
        `${(longestMs / peerMs).toFixed(1)} times ${peerMs.toFixed(0)} ms`,
      ]),
  );
  return tableOf(['what', 'longest turn', 'goal (limit)', 'beside the peer'], rows);
}

/** A sentence for each turn that is past its limit. Pure. */
export function pastLimit(measured: readonly FileTurns[]): string[] {
  return measured
    .flatMap(({ turns }) => turns)
    .flatMap(({ what, longestMs, limitMs = LIMIT_MS }) =>
      longestMs > limitMs ? [`${what}: ${longestMs.toFixed(0)} ms, past ${limitMs} ms`] : [],
    );
}

/** The report's text: the machine (`cores`), and the longest turn of each file. Pure. */
export function stallsSection(measured: readonly FileTurns[], cores: string): string {
  const count = measured.flatMap(({ turns }) => turns).length;
  return `Machine: ${cores}. Workloads: ${count}.\n\n${stallsTable(measured, 1)}`;
}

async function turnsOf(file: string): Promise<TimedTurn[]> {
  const child = spawn(process.execPath, [file], {
    cwd: ROOT,
    env: { ...process.env, SKEIN_BENCH_STALLS: '1', TAP_TIMEOUT: '600' },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const [output, [code]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  const lines = output.match(/(?<=^ *# turn ).*/gm);
  if (code !== 0) throw new Error(`${file} fails; run it with node to see why`);
  if (lines === null) throw new Error(`${file} measures no turn`);
  return lines.map((line) => JSON.parse(line) as TimedTurn);
}

/**
 * The baseline: the median CPU time to parse and serialize 1.2 MB of JSON, which is the least that
 * any server does with such a body.
 */
function peerMs(): number {
  const entries = Array.from({ length: 50_000 }, (_, n) => [`key-${n}`, `value ${n}`]);
  const document = JSON.stringify(Object.fromEntries(entries));
  const times = Array.from({ length: PEER_ROUNDS }, () => {
    const before = process.threadCpuUsage();
    JSON.stringify(JSON.parse(document));
    const { user, system } = process.threadCpuUsage(before);
    return (user + system) / 1000;
  });
  return times.sort((a, b) => a - b)[PEER_ROUNDS >> 1] ?? Number.NaN;
}
