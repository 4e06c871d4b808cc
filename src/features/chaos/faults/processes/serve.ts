/**
 * The main loop of the helper process (companion) of an IOChaos or TimeChaos. Its working directory
 * is that of its lease.
 */

import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { setPriority } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { bootMs } from '../../../../faults/lease-files.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { scanProcesses, unlessGone } from './containers.ts';
import {
  ORDERS_FILE,
  type OrderedContainer,
  type Orders,
  REPORT_FILE,
  type Report,
  readReport,
} from './orders.ts';

const SCAN_MS = 250;

export interface ProcessFault<Fault> {
  /**
   * Applies the fault to the process `pid`, or keeps it applied. Rejects with the reason if it
   * cannot.
   */
  hold(pid: number, orders: Orders<Fault>): Promise<void>;
  /**
   * Ends the fault in every process for which `hold` has not been called since the previous
   * `releaseOthers`. `former` returns the current processes of the containers that are no longer
   * targets, including processes started since the last scan.
   */
  releaseOthers(former: () => readonly number[]): void | Promise<void>;
}

/** Adds one to a counter of the report. */
export type Count = (counter: string) => void;

/** Follows the orders until SIGTERM or their deadline; then releases every process, and exits. */
export async function serve<Fault>(
  create: (orders: Orders<Fault>, count: Count) => ProcessFault<Fault>,
): Promise<never> {
  const ended = new AbortController();
  process.on('SIGTERM', () => ended.abort());
  // This process inherits the node's OOM protection and CPU priority. Drop both, so that it never
  // has precedence over pods.
  writeFileSync('/proc/self/oom_score_adj', '1000');
  setPriority(0);
  const counters = { ...(await readReport('.'))?.counters };
  let orders = readOrders<Fault>();
  const fault = create(orders, (name) => {
    counters[name] = (counters[name] ?? 0) + 1;
  });
  let followed: readonly OrderedContainer[] = [];
  while (!ended.signal.aborted && bootMs() < orders.untilMs) {
    const problems = await follow(orders, fault);
    const former = followed.filter(({ id }) => !(id in problems));
    await fault.releaseOthers(() => processesIn(former));
    followed = orders.containers;
    writeReport({ atMs: bootMs(), counters, problems });
    await delay(SCAN_MS, undefined, { signal: ended.signal }).catch(() => {});
    orders = readOrders();
  }
  await fault.releaseOthers(() => processesIn(followed));
  process.exit(0);
}

async function follow<Fault>(
  orders: Orders<Fault>,
  fault: ProcessFault<Fault>,
): Promise<Report['problems']> {
  const processesOf = scanProcesses();
  const problems: Record<string, string | null> = {};
  for (const container of orders.containers) {
    problems[container.id] = null;
    const failed = (error: unknown): void => {
      problems[container.id] = messageOf(error);
    };
    try {
      for (const pid of processesOf(container)) {
        await fault
          .hold(pid, orders)
          .then(() => require64Bits(pid))
          .catch(failed);
      }
    } catch (error) {
      failed(error);
    }
  }
  return problems;
}

/**
 * Throws for a 32-bit program, which neither IOChaos nor TimeChaos can affect. Otherwise the fault
 * would seem to work, because the shell that started the program would be counted.
 */
function require64Bits(pid: number): void {
  // In a 64-bit auxv, bytes 4 to 7 are the upper half of the first entry's type, and so zero. In a
  // 32-bit auxv they are the first entry's value.
  const bytes = unlessGone(() => readFileSync(`/proc/${pid}/auxv`))?.subarray(4, 8);
  if (bytes?.some((byte) => byte !== 0))
    throw new Error(
      `its process ${pid} is a 32-bit program: select containers with 64-bit programs`,
    );
}

function processesIn(containers: readonly OrderedContainer[]): number[] {
  if (containers.length === 0) return [];
  const processesOf = scanProcesses();
  return containers.flatMap((container) => {
    try {
      return processesOf(container);
    } catch {
      // The same error made this container fail as a target, so there is nothing to release.
      return [];
    }
  });
}

function readOrders<Fault>(): Orders<Fault> {
  return JSON.parse(readFileSync(ORDERS_FILE, 'utf8')) as Orders<Fault>;
}

function writeReport(report: Report): void {
  writeFileSync(`${REPORT_FILE}.new`, JSON.stringify(report));
  renameSync(`${REPORT_FILE}.new`, REPORT_FILE);
}
