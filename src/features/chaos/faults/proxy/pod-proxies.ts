/** Keeps a proxy and its rules in each of some pods, under a lease. */

import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Change, Command, FaultLease } from '../../../../faults/types.ts';
import { sleep } from '../../../../lib/async.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { SkeinError } from '../../../../lib/errors.ts';
import { runCommand } from '../../../../lib/linux/command.ts';
import { ifMissing } from '../../../../lib/missing-files.ts';
import { type ProxyReport, parseReport } from './report.ts';

/** A pod with a network namespace of its own. */
export type PodNetwork = {
  /** Consists of letters and digits. It changes when the pod gets a new network namespace. */
  readonly id: string;
  /** A process that lives as long as that network namespace. */
  readonly pid: number;
  readonly ips: readonly string[];
};

export type ProxyPlan = {
  /** The path of a module that calls `becomeProxy`. */
  readonly program: string;
  readonly config: unknown;
  /** Changes that are made in the pod before the proxy starts, and undone after it has ended. */
  readonly changes?: readonly Omit<Change, 'process'>[];
  /** The sets and chains of the table. Rules that redirect must start with `WHILE_LEASED`. */
  rules(report: ProxyReport): string;
  /** Runs once, when the rules are in force. */
  finish?(report: ProxyReport): Promise<void>;
};

/** An nftables condition that matches until the lease's deadline. */
export const WHILE_LEASED = 'meta nfproto @lease';

const NODE_FLAGS = ['--max-old-space-size=96', '--max-semi-space-size=2', '--v8-pool-size=1'];
const START = { deadlineMs: 20_000, pollMs: 10 };

/** Ends the proxies of all pods whose id is not in `kept`. */
export async function removeOtherProxies(
  lease: FaultLease,
  kept: readonly string[],
): Promise<void> {
  for (const id of new Set((await lease.names()).map(podOfStep))) {
    if (!kept.includes(id)) await remove(lease, id);
  }
}

/** Gives the pod a proxy, unless it has one that runs. If that fails, nothing of it is left. */
export async function ensureProxy(
  lease: FaultLease,
  pod: PodNetwork,
  plan: () => Promise<ProxyPlan>,
): Promise<void> {
  if (existsSync(readyFile(lease, pod.id)) && isRunning(lease, pod.id)) return;
  await remove(lease, pod.id);
  lease.requireRoom();
  try {
    await install(lease, pod, await plan());
  } catch (error) {
    await remove(lease, pod.id);
    throw error;
  }
}

/**
 * Extends the rules of these pods to the lease's deadline. If that fails for a pod, the next
 * `ensureProxy` sets its proxy up again.
 */
export async function renewProxies(lease: FaultLease, pods: readonly PodNetwork[]): Promise<void> {
  const set = `${tableOf(lease)} lease`;
  const renew = async (pod: PodNetwork) => {
    const script = `flush set ${set}\nadd element ${set} ${timed(lease)}`;
    try {
      await runInPod(pod, ['nft', '-f', '-'], script);
    } catch (error) {
      await rm(readyFile(lease, pod.id), { force: true });
      throw error;
    }
  };
  await Promise.all(pods.filter(({ id }) => existsSync(readyFile(lease, id))).map(renew));
}

/** Sums the counters of all proxies that the lease has ever had. Rejects if a proxy has died. */
export async function proxyCounters(lease: FaultLease): Promise<Record<string, number>> {
  const sums: Record<string, number> = {};
  for (const file of await readdir(lease.directory)) {
    const [id = '', extension] = file.split('.');
    if (extension === 'ready' && !isRunning(lease, id)) throw exitOf(lease, id);
    const report = extension === 'report' && (await readReport(join(lease.directory, file)));
    for (const [name, count] of Object.entries(report ? report.counters : {})) {
      sums[name] = (sums[name] ?? 0) + count;
    }
  }
  return sums;
}

/** The family and name of the lease's table in each pod. */
export function tableOf(lease: FaultLease): string {
  return `inet skein-chaos-${lease.id}`;
}

/**
 * Runs a command in the pod's network namespace and returns its output. The lease does not record
 * the command, so use it only for what need not be undone.
 */
export function runInPod(pod: PodNetwork, command: Command, input = ''): Promise<string> {
  const [program, ...args] = inPod(pod, command);
  return runCommand(program, args, { input });
}

async function install(lease: FaultLease, pod: PodNetwork, plan: ProxyPlan): Promise<void> {
  const change = ({ name, apply, undo, ...rest }: Change) =>
    lease.change({
      ...rest,
      name: stepOf(pod.id, name),
      apply: inPod(pod, apply),
      undo: inPod(pod, undo),
      process: pod.pid,
    });
  for (const one of plan.changes ?? []) await change(one);
  const report = await startProxy(lease, pod, plan);
  const table = tableOf(lease);
  const leaseSet = `set lease { type nf_proto; flags timeout; elements = ${timed(lease)}; }`;
  await change({
    name: 'rules',
    apply: ['nft', '-f', '-'],
    input: `table ${table} {\n${leaseSet}\n${plan.rules(report)}\n}\n`,
    undo: ['nft', `add table ${table}; delete table ${table}`],
  });
  await plan.finish?.(report);
  await writeFile(readyFile(lease, pod.id), '');
}

async function startProxy(
  lease: FaultLease,
  pod: PodNetwork,
  { program, config }: ProxyPlan,
): Promise<ProxyReport> {
  const configPath = join(lease.directory, `${pod.id}.json`);
  // Each start has a report of its own, so that the counters of earlier ones stay in the sum.
  const reportPath = join(lease.directory, `${randomUUID()}.report`);
  await writeFile(configPath, JSON.stringify(config), { mode: 0o600 });
  const proxy = [process.execPath, ...NODE_FLAGS, program, configPath, reportPath];
  const command = inPod(pod, ['setpriv', '--no-new-privs', ...proxy]);
  await lease.start({ name: stepOf(pod.id, 'proxy'), command, isCounted: true });
  try {
    for (let waitedMs = 0; waitedMs < START.deadlineMs; waitedMs += START.pollMs) {
      const report = await readReport(reportPath);
      if (report !== undefined) return report;
      if (!isRunning(lease, pod.id)) throw exitOf(lease, pod.id);
      await sleep(START.pollMs, systemClock);
    }
    throw new SkeinError('deadline-exceeded', 'the proxy has not started; is the node overloaded?');
  } catch (error) {
    await rm(reportPath, { force: true });
    throw error;
  } finally {
    await rm(configPath, { force: true });
  }
}

/** Undoes a pod's steps, the newest first. */
async function remove(lease: FaultLease, id: string): Promise<void> {
  await rm(readyFile(lease, id), { force: true });
  for (const name of (await lease.names()).toReversed()) {
    if (podOfStep(name) === id) await lease.revert(name);
  }
}

const stepOf = (id: string, what: string): string => `${id}/${what}`;

const podOfStep = (name: string): string => name.slice(0, name.indexOf('/'));

const readyFile = (lease: FaultLease, id: string): string => join(lease.directory, `${id}.ready`);

const inPod = ({ pid }: PodNetwork, command: Command): Command => [
  'nsenter',
  `--net=/proc/${pid}/ns/net`,
  ...command,
];

function isRunning(lease: FaultLease, id: string): boolean {
  return lease.companion(stepOf(id, 'proxy')).isRunning;
}

function exitOf(lease: FaultLease, id: string): SkeinError {
  const output = lease.companion(stepOf(id, 'proxy')).output.trim();
  return new SkeinError('command-failed', `the proxy has exited: ${output || 'it was killed'}`);
}

async function readReport(path: string): Promise<ProxyReport | undefined> {
  return parseReport(await readFile(path, 'utf8').catch(ifMissing('')));
}

/**
 * Returns set elements that expire with the lease. The timeout is at least 1 s, as 0 means none.
 */
function timed(lease: FaultLease): string {
  const timeout = `timeout ${Math.max(1, Math.ceil(lease.remainingMs() / 1000))}s`;
  return `{ ipv4 ${timeout}, ipv6 ${timeout} }`;
}
