/** `scripts/bench idle`: what idle nodes cost, beside earlier releases and Kubernetes' servers. */

import { readdir, readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { DEFAULT_DATA_DIR } from '../../../src/control/client.ts';
import { labDown, labHollow, labRoot, labStart, labStop } from '../../../src/lab/index.ts';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { installRelease } from '../../../test/e2e/support/releases.ts';
import { resident } from '../api/memory.ts';
import { buildProgram } from '../common/built-program.ts';
import { cpuSecondsOf, startBenchHosts } from '../common/hosts.ts';
import { type BenchLab, type BenchLabOptions, startBenchLab } from '../common/lab.ts';
import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import type { Row } from '../common/report.ts';
import { checkRoles, type Roles, rolesOf } from '../common/roles.ts';
import {
  type ControlPlanePrograms,
  findControlPlane,
  startControlPlane,
} from '../kubernetes/control-plane.ts';
import { type CountedDisk, mountCountedDisk, unmountDisk } from './counted-disk.ts';
import { openShop } from './shop.ts';
import {
  type Counters,
  idleRows,
  meanUsage,
  parseSentBytes,
  parseSleeps,
  SIZES,
  shopRows,
  sizeRows,
  type Trio,
  type Usage,
  usageBetween,
  type WithWorker,
} from './usage.ts';

/** Processes of one host, and the disk of their data. */
type Subject = { readonly pids: readonly number[]; readonly disk: CountedDisk };
type IdleLab = BenchLab & { subject(host: string): Promise<Subject> };
type Timing = { readonly settleMs: number; readonly windowMs: number };

/** A node has released its startup memory after 75 s. */
const FULL: Timing = { settleMs: 75_000, windowMs: 180_000 };
/** Alerts probe each path, and send their heartbeat, once in this time. */
const ALERT_ROUND_MS = 300_000;
const QUICK: Timing = { settleMs: 15_000, windowMs: 30_000 };

/** Builds dist/ and measures it. Throws if Kubernetes' programs are missing. */
export async function benchIdle({ quick, pathOf }: NetworkBenchOptions): Promise<Row[]> {
  const timing = quick ? QUICK : FULL;
  const programs = await findControlPlane(pathOf);
  const old = await installRelease('0.3.0');
  const program = await buildProgram();
  const [current, release, kubernetes] = await withEnds(async (ends) => {
    const ours = await startIdleLab(ends, 'benchidle', { nodes: 3, program });
    const theirs = await startIdleLab(ends, 'benchidle-r', { nodes: 3, program: old.program });
    const servers = await startKubernetes(ends, programs);
    await pause(timing.settleMs);
    return Promise.all([
      measureTrio(ours, timing),
      measureTrio(theirs, timing),
      measure(servers, timing),
    ]);
  });
  // Print these results now, so that they are not lost if a later measurement fails.
  console.log(JSON.stringify({ current, release, kubernetes }));
  const others = await withEnds((ends) => measureLearners(ends, program, timing));
  const sizes = await withEnds((ends) => measureSizes(ends, program, timing));
  const shopTiming = quick ? QUICK : { ...FULL, windowMs: ALERT_ROUND_MS };
  const shops = await withEnds((ends) => measureShops(ends, program, shopTiming));
  const rows = idleRows({
    current: { ...current, ...others },
    release,
    kubernetes,
    names: { release: old.version, kubernetes: `Kubernetes' four servers (${programs.versions})` },
  });
  return [...rows, ...sizeRows(sizes), ...shopRows(shops)];
}

/** Runs `work`, and then cleans up everything that it added to `ends`, in reverse order. */
async function withEnds<T>(work: (ends: AsyncDisposableStack) => Promise<T>): Promise<T> {
  const ends = new AsyncDisposableStack();
  try {
    return await work(ends);
  } finally {
    await ends.disposeAsync();
  }
}

/** A lab whose hosts have their data directories on disks of their own. */
async function startIdleLab(
  ends: AsyncDisposableStack,
  name: string,
  { nodes, ...options }: BenchLabOptions & { readonly nodes: number },
): Promise<IdleLab> {
  const hosts = Array.from({ length: nodes + (options.workers ?? 0) }, (_, at) => `node${at + 1}`);
  const dataOf = (host: string) => `${labRoot()}/${name}/${host}/root${DEFAULT_DATA_DIR}`;
  const end = async () => {
    for (const host of hosts) await unmountDisk(dataOf(host));
    await labDown(name, () => {});
  };
  await end();
  ends.defer(end);
  const disks = new Map<string, CountedDisk>();
  for (const host of hosts) disks.set(host, await mountCountedDisk(dataOf(host)));
  const lab = await startBenchLab(name, nodes, options);
  const subject = async (host: string) => ({
    pids: [await lab.skeinPid(host)],
    disk: disks.get(host) as CountedDisk,
  });
  return { ...lab, subject };
}

async function startKubernetes(
  ends: AsyncDisposableStack,
  programs: ControlPlanePrograms,
): Promise<Subject> {
  const name = 'benchidle-k';
  const directory = `${labRoot()}/${name}/disk`;
  await unmountDisk(directory);
  const { hosts, end } = await startBenchHosts(name, 1);
  ends.defer(end);
  const disk = await mountCountedDisk(directory);
  ends.defer(disk.unmount);
  const servers = await startControlPlane(hosts[0] as HostPlan, programs, directory);
  ends.defer(servers.end);
  return { pids: servers.pids, disk };
}

async function measureTrio(lab: IdleLab, timing: Timing): Promise<Trio> {
  const roles = await rolesOf(lab.name);
  const hosts = [roles.leader, ...roles.voters];
  const [leader, ...voters] = await measureHosts(lab, { roles, hosts }, timing);
  return { leader: leader as Usage, voter: meanUsage(voters) };
}

/** Measures learners in a separate cluster, because they would add to the leader's work. */
async function measureLearners(ends: AsyncDisposableStack, program: string, timing: Timing) {
  const options = { nodes: 5, program, flags: ['--voters-max=3'] };
  const lab = await startIdleLab(ends, 'benchidle', options);
  const hosts = (await rolesOf(lab.name)).learners;
  const [, host] = hosts;
  if (host === undefined) throw new Error('five nodes with three voters have no two learners');
  await labStop(lab.name, host);
  await labStart({ name: lab.name, host, flags: ['--link=metered'] });
  await pause(timing.settleMs);
  const roles = await rolesOf(lab.name);
  if (hosts.some((one) => !roles.learners.includes(one))) throw new Error('a learner was promoted');
  const [learner, metered] = (await measureHosts(lab, { roles, hosts }, timing)) as [Usage, Usage];
  return { learner, metered };
}

/** Two clusters of three replicas and a worker, side by side; one also has hollow workers. */
async function measureSizes(ends: AsyncDisposableStack, program: string, timing: Timing) {
  const options = { nodes: 3, workers: 1, program };
  const small = await startIdleLab(ends, 'benchidle', options);
  const large = await startIdleLab(ends, 'benchidle-r', options);
  await labHollow({ name: large.name, nodes: SIZES.large - SIZES.small, report: () => {} });
  await pause(timing.settleMs);
  const measureLab = async (lab: IdleLab): Promise<WithWorker> => {
    const subject = await lab.subject('node4');
    const [trio, worker] = await Promise.all([measureTrio(lab, timing), measure(subject, timing)]);
    return { ...trio, worker };
  };
  const usages = await Promise.all([measureLab(small), measureLab(large)]);
  return { small: usages[0], large: usages[1] };
}

/**
 * Measures a cluster with an Ingress and alerts (shop.ts). It is compared with 0.4.0, the last
 * release whose alerts probe no paths.
 */
async function measureShops(ends: AsyncDisposableStack, program: string, timing: Timing) {
  const old = await installRelease('0.4.0');
  const ours = await startIdleLab(ends, 'benchidle', { nodes: 3, program });
  const theirs = await startIdleLab(ends, 'benchidle-r', { nodes: 3, program: old.program });
  await Promise.all([openShop(ends, ours), openShop(ends, theirs)]);
  await pause(timing.settleMs);
  const [current, release] = await Promise.all([
    measureTrio(ours, timing),
    measureTrio(theirs, timing),
  ]);
  return { current, release };
}

async function measureHosts(
  lab: IdleLab,
  { roles, hosts }: { readonly roles: Roles; readonly hosts: readonly string[] },
  timing: Timing,
): Promise<Usage[]> {
  const usages = await Promise.all(
    hosts.map(async (host) => measure(await lab.subject(host), timing)),
  );
  await checkRoles(lab.name, roles);
  return usages;
}

async function measure(subject: Subject, { windowMs }: Timing): Promise<Usage> {
  // Wait, so that the queries for the Raft roles, in this lab and the others, are not counted.
  await pause(2000);
  const first = await readCounters(subject);
  await pause(windowMs);
  return usageBetween(first, await readCounters(subject));
}

async function readCounters({ pids, disk }: Subject): Promise<Counters> {
  const writtenBytes = await disk.writtenBytes();
  const sleeps = new Map<string, number>();
  let residentMib = 0;
  for (const pid of pids) {
    residentMib += (await resident(pid)).nowMib;
    for (const thread of await readdir(`/proc/${pid}/task`)) {
      const status = await readFile(`/proc/${pid}/task/${thread}/status`, 'utf8').catch(() => '');
      sleeps.set(thread, parseSleeps(status));
    }
  }
  return {
    atMs: performance.now(),
    cpuSeconds: await cpuSecondsOf(pids),
    sleeps,
    sentBytes: parseSentBytes(await readFile(`/proc/${pids[0]}/net/dev`, 'utf8'), 'eth0'),
    writtenBytes,
    residentMib,
  };
}
