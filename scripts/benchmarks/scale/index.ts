/** `scripts/bench scale`: three replicas with hollow workers, in a new lab for each size. */

import { readFile } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { labHollow } from '../../../src/lab/index.ts';
import type { Node } from '../../../src/resources/generated/kinds.ts';
import { keepLabLogs } from '../../lib/lab-logs.ts';
import { ApiClient } from '../common/api-client.ts';
import { buildProgram } from '../common/built-program.ts';
import { type BenchLab, startBenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import type { NetworkBenchOptions } from '../common/peer-programs.ts';
import { checkRoles, type Roles, rolesOf } from '../common/roles.ts';
import { findControlPlane } from '../kubernetes/control-plane.ts';
import {
  HOLLOW_NODES,
  measureDeadNode,
  measurePowerCut,
  measureZoneLoss,
  type Scene,
} from './faults.ts';
import {
  podsAtFaults,
  type ScaleFigures,
  SIZES,
  type Size,
  type SkeinFigures,
  scaleTable,
  scheduledOf,
} from './figures.ts';
import { measureKubernetes } from './kubernetes.ts';
import {
  calmDown,
  costOf,
  DEADLINE_MS,
  deploy,
  PODS,
  readyPods,
  schedule,
  WARM_UP_PODS,
} from './workload.ts';

type Pace = (typeof PACES)[keyof typeof PACES];
type Stage = Scene & {
  readonly target: LoadTarget;
  /**
   * A client that, unlike `client`, retries requests that an overloaded replica has interrupted.
   */
  readonly patient: ApiClient;
  readonly roles: Roles;
  readonly skeinPid: BenchLab['skeinPid'];
};

const LAB = 'benchscale';
const REAL_WORKER = 'node4';
/** Room for 2,048 nodes. */
const FLAGS = ['--cluster-cidr=10.240.0.0/13'];
/** `settleMs` lets a node collect the last of its startup garbage, about 40 s after its start. */
const PACES = {
  full: { settleMs: 45_000, idleMs: 30_000, deaths: 5 },
  quick: { settleMs: 3000, idleMs: 10_000, deaths: 1 },
} as const;

/** Builds dist/, and resolves with the table. Throws if a program is missing. */
export async function benchScale(
  { quick, pathOf }: NetworkBenchOptions,
  sizes: readonly Size[] = SIZES[quick ? 'quick' : 'full'],
): Promise<string> {
  const programs = await findControlPlane(pathOf);
  const program = await buildProgram();
  const all: ScaleFigures[] = [];
  for (const size of sizes) {
    const { figures, nodes } = await measureLab(program, size, PACES[quick ? 'quick' : 'full']);
    const kubernetes = await measureKubernetes(LAB, programs, { nodes, pods: scheduledOf(size) });
    all.push({ ...size, ...figures, kubernetes });
    // Print the results so far, because the next size may take half an hour, or fail.
    if (all.length < sizes.length) console.log(scaleTable(all));
  }
  return `Peer: ${programs.versions}.\n\n${scaleTable(all)}`;
}

/**
 * Measures one size. Requests go to the replica that is the leader at the start. Also resolves with
 * the hollow workers' Nodes.
 */
async function measureLab(program: string, size: Size, pace: Pace) {
  const lab = await startBenchLab(LAB, 3, { program, workers: 1, flags: FLAGS });
  try {
    const roles = await rolesOf(LAB);
    const pids = await Promise.all([roles.leader, ...roles.voters].map(lab.skeinPid));
    const target = lab.target(Number(roles.leader.slice('node'.length)) - 1);
    let interruptions = 0;
    const client = new ApiClient(target, DEADLINE_MS);
    const patient = new ApiClient(target, DEADLINE_MS, (text) => {
      interruptions += 1;
      console.log(`interrupted: ${text}`);
    });
    try {
      const stage = { lab: LAB, client, patient, pids, target, roles, skeinPid: lab.skeinPid };
      const figures = await measure(stage, size, pace);
      const nodes = JSON.parse(await patient.send('GET', HOLLOW_NODES)).items as Node[];
      return { figures: { ...figures, interruptions }, nodes };
    } finally {
      client.close();
      patient.close();
    }
  } catch (error) {
    console.error(`The logs of the nodes are in ${await keepLabLogs(LAB)}`);
    throw error;
  } finally {
    await lab.end();
  }
}

async function measure(
  stage: Stage,
  size: Size,
  pace: Pace,
): Promise<Omit<SkeinFigures, 'interruptions'>> {
  const { client, patient, pids, target, roles, skeinPid } = stage;
  const workerPid = await skeinPid(REAL_WORKER);
  const { nodes, pods } = size;
  const step = async <T>(what: string, work: () => Promise<T>): Promise<T> => {
    await calmDown(pids);
    const result = await work();
    const rounded = (_: string, value: unknown) =>
      typeof value === 'number' ? Math.round(value) : value;
    console.log(`${nodes} nodes, ${what}: ${JSON.stringify(result, rounded)}`);
    return result;
  };
  const timed = (what: string, work: () => Promise<unknown>) =>
    step(what, () => costOf(pids, work));
  const join = await timed('join', () => labHollow({ name: LAB, nodes, report: () => {} }));
  await pause(pace.settleMs);
  const idle = await timed('idle', () => pause(pace.idleMs));
  const before = await step("a worker's memory", () => residentMib(workerPid));
  const deadNodeMs: number[] = [];
  for (let n = 1; n <= pace.deaths; n++) {
    deadNodeMs.push(await step('dead host', () => measureDeadNode(stage, `hollow${n}`)));
  }
  await schedule(client, target, WARM_UP_PODS);
  const scheduling = await timed('scheduling', () => schedule(client, target, scheduledOf(size)));
  // The CPU times so far are reported by role, so the leader must not have changed. The later ones
  // add up all replicas.
  await checkRoles(LAB, roles);
  await client.send('DELETE', `${PODS}?gracePeriodSeconds=0`);
  const few = podsAtFaults(size);
  const run = async (api: ApiClient, wanted: number, had: number) => {
    await deploy(api, wanted, had);
    await readyPods(api, (ready) => ready === wanted);
  };
  await timed('first pods', () => run(client, few, 0));
  const zone = await step('zone', () => measureZoneLoss(stage, few));
  // The next two steps use `patient`, whose retries can leave a gap in a watch. Only the largest
  // size overloads the replicas, and there these steps take over a minute, so a gap adds little to
  // their times. The steps above do not use `patient`, because a gap would distort their short
  // times.
  const back = await step('power cut', () => measurePowerCut({ ...stage, client: patient }, few));
  const running = await timed('all pods', () => run(patient, pods, few));
  const after = await step("a worker's memory", () => residentMib(workerPid));
  const { leader, term } = await rolesOf(LAB);
  const leaderMib = await residentMib(await skeinPid(leader));
  const elections = term - roles.term;
  const workerMib = { before, after };
  return {
    join,
    idle,
    deadNodeMs,
    scheduling,
    running,
    workerMib,
    leaderMib,
    zone,
    elections,
    ...back,
  };
}

async function residentMib(pid: number): Promise<number> {
  return Number(/^VmRSS:\s+(\d+)/m.exec(await readFile(`/proc/${pid}/status`, 'utf8'))?.[1]) / 1024;
}
