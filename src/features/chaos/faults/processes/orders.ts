/**
 * The two files through which the node's injector talks to the helper process (companion) of an
 * IOChaos or TimeChaos, and the injector's side of that exchange.
 */

import { readFile, rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export const ORDERS_FILE = 'orders.json';
export const REPORT_FILE = 'report.json';

export type OrderedContainer = {
  readonly id: string;
  /**
   * The container's first process. The start time distinguishes it from a later one with that pid.
   */
  readonly pid: number;
  readonly startTime: string;
};

export type Orders<Fault> = {
  /** The id of the lease. */
  readonly owner: string;
  readonly fault: Fault;
  readonly containers: readonly OrderedContainer[];
  /** The time on the boot clock at which the companion exits by itself. */
  readonly untilMs: number;
};

export type Report = {
  /**
   * The time on the boot clock. It distinguishes a new report from one left by a killed companion.
   */
  readonly atMs: number;
  readonly counters: Readonly<Record<string, number>>;
  /** By the id of each ordered container: why the fault does not hold there, or null if it does. */
  readonly problems: Readonly<Record<string, string | null>>;
};

export async function writeOrders<Fault>(directory: string, orders: Orders<Fault>): Promise<void> {
  const path = join(directory, ORDERS_FILE);
  await writeFile(`${path}.new`, JSON.stringify(orders));
  await rename(`${path}.new`, path);
}

/**
 * Extends the deadline, and keeps the recorded containers as they are. Identifying them again would
 * be unsafe: another process may by now have the pid of a container that has ended.
 */
export async function renewOrders(directory: string, untilMs: number): Promise<void> {
  const text = await readFile(join(directory, ORDERS_FILE), 'utf8');
  await writeOrders(directory, { ...(JSON.parse(text) as Orders<unknown>), untilMs });
}

/** Returns the companion's report, or undefined until it has carried out its first orders. */
export async function readReport(directory: string): Promise<Report | undefined> {
  const text = await readFile(join(directory, REPORT_FILE), 'utf8').catch(() => undefined);
  return text === undefined ? undefined : (JSON.parse(text) as Report);
}
