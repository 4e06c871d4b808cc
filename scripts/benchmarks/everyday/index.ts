/** `scripts/bench everyday`: the CPU time of common tasks, beside Kubernetes' four servers. */

import { setTimeout as pause } from 'node:timers/promises';
import type { HostPlan } from '../../../src/lab/plan.ts';
import { ApiClient } from '../common/api-client.ts';
import { buildProgram } from '../common/built-program.ts';
import { cpuSecondsOf, startBenchHosts } from '../common/hosts.ts';
import { startBenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import type { Row } from '../common/report.ts';
import { checkRoles, rolesOf } from '../common/roles.ts';
import {
  type ControlPlanePrograms,
  findControlPlane,
  startControlPlane,
} from '../kubernetes/control-plane.ts';
import { costOf, everydayRows, type Span } from './costs.ts';
import { TASKS, type Task } from './tasks.ts';

/** Process ids whose CPU time is added up. */
type Group = readonly number[];
/** Milliseconds of CPU time, by task and then by group. */
type Costs = readonly (readonly number[])[];

const LAB = 'benchday';
/**
 * The wait before measuring. A node collects the last of its startup garbage about 40 s after it
 * has started.
 */
const SETTLE_MS = { full: 45_000, quick: 5000 };
const IDLE_MS = { full: 15_000, quick: 5000 };
/**
 * The wait for work that continues after a task's result, such as writing Events and the garbage
 * collector's deletion of dependent objects.
 */
const TAIL_MS = 2000;

/** Builds dist/, and measures one product after the other. Throws if a program is missing. */
export async function benchEveryday({ quick, pathOf }: NetworkBenchOptions): Promise<Row[]> {
  const size = quick ? 'quick' : 'full';
  const programs = await findControlPlane(pathOf);
  const program = await buildProgram();
  const kubernetes = await measureKubernetes(programs, size);
  const alone = await measureNodes(1, program, size);
  const three = await measureNodes(3, program, size);
  return everydayRows(
    TASKS.map(({ what }, at) => {
      const [leader = Number.NaN, ...followers] = three[at] ?? [];
      const only = (costs: Costs) => costs[at]?.[0] ?? Number.NaN;
      return { what, kubernetes: only(kubernetes), alone: only(alone), leader, followers };
    }),
  );
}

type Size = keyof Task['times'];

async function measureKubernetes(programs: ControlPlanePrograms, size: Size): Promise<Costs> {
  const { hosts, end } = await startBenchHosts(LAB, 1);
  try {
    const servers = await startControlPlane(hosts[0] as HostPlan, programs);
    const measured = measureTasks(servers.target, [servers.pids], size);
    return await Promise.race([measured, servers.failed]).finally(servers.end);
  } finally {
    await end();
  }
}

/** Sends the requests to the leader. The leader's costs come first in the result. */
async function measureNodes(nodes: number, program: string, size: Size): Promise<Costs> {
  const lab = await startBenchLab(LAB, nodes, { program });
  try {
    const roles = await rolesOf(LAB);
    const pids = await Promise.all([roles.leader, ...roles.voters].map(lab.skeinPid));
    const target = lab.target(Number(roles.leader.slice('node'.length)) - 1);
    const costs = await measureTasks(
      target,
      pids.map((pid) => [pid]),
      size,
    );
    await checkRoles(LAB, roles);
    return costs;
  } finally {
    await lab.end();
  }
}

/** Each task is done once beforehand, so that loading its code is not counted. */
async function measureTasks(
  target: LoadTarget,
  groups: readonly Group[],
  size: Size,
): Promise<Costs> {
  const client = new ApiClient(target);
  try {
    await pause(SETTLE_MS[size]);
    const idle = await spansOf(groups, () => pause(IDLE_MS[size]));
    const costs: number[][] = [];
    for (const task of TASKS) {
      await task.run(client, ['first']);
      await task.cleanUp?.(client);
      await pause(TAIL_MS);
      const names = Array.from({ length: task.times[size] }, (_, index) => `task-${index}`);
      const busy = await spansOf(groups, () => task.run(client, names).then(() => pause(TAIL_MS)));
      costs.push(busy.map((span, at) => costOf(span, idle[at] as Span, names.length)));
      console.log(
        `${task.what}: ${costs
          .at(-1)
          ?.map((ms) => ms.toFixed(1))
          .join(', ')} ms`,
      );
      await task.cleanUp?.(client);
    }
    return costs;
  } finally {
    client.close();
  }
}

async function spansOf(groups: readonly Group[], work: () => Promise<void>): Promise<Span[]> {
  const before = await Promise.all(groups.map(cpuSecondsOf));
  const startMs = performance.now();
  await work();
  const wallMs = performance.now() - startMs;
  const after = await Promise.all(groups.map(cpuSecondsOf));
  return after.map((seconds, at) => ({ wallMs, cpuMs: (seconds - (before[at] ?? 0)) * 1000 }));
}
