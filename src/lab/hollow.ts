/** Adds hollow workers to a lab, and starts them. See src/lab/hollow. */

import { mkdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { callControl } from '../control/client.ts';
import { identify, isAlive } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { familyOf } from '../lib/ip.ts';
import type { StartRequest } from './hollow/protocol.ts';
import { hollowOf, hollowSocket, setHollowFaults } from './hollow-faults.ts';
import { checkHollowSize, hollowName, hollowSpec, processOf, selectHollow } from './hollow-plan.ts';
import { launch, waitFor } from './launch.ts';
import { ensureHollowLink } from './network.ts';
import { type LabSession, nameFlag, onLab, type Report } from './session.ts';
import { leaderOf, statusOf } from './status.ts';
import { workerToken } from './tokens.ts';
import { pause, waitUntil } from './wait.ts';

export type LabHollowOptions = {
  readonly name: string;
  /** The number of hollow workers that the lab has afterwards. */
  readonly nodes: number;
  /** Default 3, or as many as the lab has. */
  readonly zones?: number | undefined;
  readonly report: Report;
};

const PROGRAM = fileURLToPath(new URL('./hollow/main.ts', import.meta.url));
const ZONES = 3;
/** The pod ranges that the error message suggests adding. Each has room for 2,048 nodes or more. */
const FURTHER_RANGE = { IPv4: '10.248.0.0/13', IPv6: 'fd00:10:248::/52' } as const;
const PROCESS_DEADLINE_MS = 60_000;
const START_DEADLINE_MS = 600_000;
/** How long to wait for one more worker to become Ready. */
const READY_DEADLINE_MS = 120_000;
/** Polling is slow because each status request makes the leader list all nodes. */
const POLL_MS = 1500;

/** Adds the missing hollow workers, starts and heals all, and resolves when their Nodes are Ready. */
export function labHollow({ name, nodes, zones, report }: LabHollowOptions): Promise<void> {
  return onLab(name, async (lab) => {
    const had = lab.state.hollow;
    const size = { nodes, zones: zones ?? had?.zones ?? ZONES };
    checkHollowSize(size, had);
    await checkNetwork(lab, nodes);
    await lab.save({ hollow: { processes: {}, ...had, ...size, cut: [], off: [] } });
    await mkdir(lab.plan.hollowHost.dir, { recursive: true, mode: 0o700 });
    await ensureHollowLink(lab.plan);
    await setHollowFaults(lab, {});
    const all = selectHollow(['all'], size);
    for (const [process, own] of Map.groupBy(all, processOf)) {
      await startWorkers(lab, process, own, await workerToken(lab));
      report(`hollow workers started: ${own.at(-1)} of ${nodes}`);
    }
    await waitReady(lab, all.map(hollowName), report);
  });
}

/** Starts killed workers, all at once, and does not wait for their Nodes. Cuts stay. */
export function labHollowStart(name: string, words: readonly string[]): Promise<void> {
  return onLab(name, async (lab) => {
    const numbers = selectHollow(words, hollowOf(lab));
    await setHollowFaults(lab, { off: hollowOf(lab).off.filter((n) => !numbers.includes(n)) });
    const groups = [...Map.groupBy(numbers, processOf)];
    await Promise.all(groups.map(([process, own]) => startWorkers(lab, process, own)));
  });
}

/** Throws config-invalid unless the lab has IPv4, and a subnet of its pod ranges for each node. */
async function checkNetwork(lab: LabSession, hollow: number): Promise<void> {
  if (lab.state.ipFamilies === 'ipv6') {
    const text = 'hollow workers have IPv4 addresses; start a lab with --ip-families ipv4 or dual';
    throw new SkeinError('config-invalid', text);
  }
  const { podRanges = [] } = await waitUntil("the leader's status", () => leaderStatus(lab));
  const needed = hollow + lab.plan.hosts.length;
  for (const [family, ranges] of Map.groupBy(podRanges, ({ cidr }) => familyOf(cidr))) {
    const room = ranges.reduce((sum, { nodesMax }) => sum + nodesMax, 0);
    if (room >= needed) continue;
    throw new SkeinError(
      'config-invalid',
      `--nodes: the ${family} pod ranges have room for ${room} nodes, and ${needed} are needed; add one with: skein lab exec${nameFlag(lab.name)} node1 -- skein network add-range ${FURTHER_RANGE[family]}`,
    );
  }
}

const leaderStatus = async (lab: LabSession) => statusOf(await leaderOf(lab));

async function startWorkers(
  lab: LabSession,
  process: number,
  numbers: readonly number[],
  token?: string,
): Promise<void> {
  const hollow = hollowOf(lab);
  if (!(await isAlive(hollow.processes[process]))) {
    if (token === undefined) {
      throw new SkeinError(
        'command-failed',
        `the process of ${hollowName(numbers[0] ?? 0)} has ended; run: skein lab hollow --nodes ${hollow.nodes}${nameFlag(lab.name)}`,
      );
    }
    await startProcess(lab, process);
  }
  const workers = numbers.map((n) => hollowSpec(n, hollow));
  const body: StartRequest = { workers, ...(token !== undefined && { token }) };
  const request = { path: '/start', body, deadlineMs: START_DEADLINE_MS };
  await callControl(hollowSocket(lab, process), { method: 'POST', ...request });
}

async function startProcess(lab: LabSession, number: number): Promise<void> {
  const { netns, dir } = lab.plan.hollowHost;
  const socket = hollowSocket(lab, number);
  const start = { what: 'a process of hollow workers', logFile: `${dir}/${number}.log` };
  // nsenter without --pid execs the program: the child's pid is that of the workers.
  const args = [`--net=/run/netns/${netns}`, process.execPath, PROGRAM, socket];
  const id = await identify((await launch({ ...start, program: 'nsenter', args })).pid ?? 0);
  if (!id) throw new SkeinError('command-failed', `${start.what} ended; see ${start.logFile}`);
  const hollow = hollowOf(lab);
  await lab.save({ hollow: { ...hollow, processes: { ...hollow.processes, [number]: id } } });
  await waitFor({ ...start, process: id, deadlineMs: PROCESS_DEADLINE_MS }, () =>
    callControl(socket, { method: 'GET', path: '/status' }).then(
      () => true,
      () => false,
    ),
  );
}

async function waitReady(lab: LabSession, names: readonly string[], report: Report): Promise<void> {
  const countReady = async (): Promise<number> => {
    await pause(POLL_MS);
    const { members = [] } = (await leaderStatus(lab)) ?? {};
    const ready = new Set(members.flatMap(({ node, ready }) => (ready === 'True' ? node : [])));
    return names.filter((name) => ready.has(name)).length;
  };
  for (let furthest = 0; furthest < names.length; ) {
    furthest = await waitUntil(
      `more than ${furthest} hollow workers to be Ready (their logs are in ${lab.plan.hollowHost.dir})`,
      () => countReady().then((count) => count > furthest && count),
      { deadlineMs: READY_DEADLINE_MS },
    );
    report(`hollow workers ready: ${furthest} of ${names.length}`);
  }
}
