/**
 * Faults of one host of a lab: killed, paused and starved processes, power cuts, faults of disks,
 * clocks and ports; and healing them.
 */

import { CLOCK_OFFSET_MS_MAX, type HostFaults, NO_FAULTS } from '../faults/shim-control.ts';
import {
  isAlive,
  killProcess,
  type ProcessId,
  pauseProcess,
  resumeProcess,
} from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { entropyRandom } from '../lib/random.ts';
import { limitCpu } from './cpu-limit.ts';
import { crashDataDisk, unfillDataDisk } from './data-disk.ts';
import { type DiskCondition, diskFaultsOf } from './disk-condition.ts';
import { setHollowFaults } from './hollow-faults.ts';
import { killHost, limitedCgroupOf, removeCgroups } from './host.ts';
import { readFaults, writeFaults } from './host-faults.ts';
import { daemonOf } from './host-runtime.ts';
import { healLinks, setMtu } from './link-faults.ts';
import { removeHostLink, unplug } from './network.ts';
import { type HostPlan, hostOf, type LabPlan } from './plan.ts';
import { exhaustDescriptors, healProcesses, stallMainThread } from './process-faults.ts';
import { type LabSession, nameFlag, onLab } from './session.ts';
import { leaderOf } from './status.ts';
import { forgetUnsynced, type LossCount, loseUnsynced } from './unsynced.ts';

export type LabKillOptions = {
  readonly name: string;
  /** A host's name, `leader`, or `leader:<cluster>`. */
  readonly host: string;
  readonly wholeHost: boolean;
  /** With `wholeHost`: no write is lost, as after a shutdown. Default false. */
  readonly isSynced?: boolean;
};

/** `lost`: unsynced writes that a power cut lost, in a lab with faults. */
export type LabKilled = { readonly host: string; readonly lost?: LossCount | undefined };

/** A process of a host that a fault can hit. */
type Role = 'skein' | 'runtime';

/**
 * Kills the Skein process of a host with SIGKILL, or cuts its power: everything on it ends, and in
 * a lab with faults or data disks unsynced writes are lost.
 */
export async function labKill(options: LabKillOptions): Promise<LabKilled> {
  return onLab(options.name, async (lab) => {
    const host = await namedHost(lab, options.host);
    const processes = lab.processesOf(host);
    if (options.wholeHost) {
      await unplug(lab.plan, host); // First: a machine without power is silent, it does not refuse connections.
      await killHost(lab.plan, host, processes);
      if (!options.isSynced) await crashDataDisk(host);
      await removeHostLink(lab.plan, host);
      await removeCgroups(lab.plan, host);
      // A data disk has lost its unsynced writes itself, so the shim's journal no longer fits it.
      const skipsJournal = options.isSynced || lab.state.diskMib !== undefined;
      if (skipsJournal) return forgetUnsynced(host).then(() => ({ host: host.name }));
      return { host: host.name, lost: await loseUnsynced(host, entropyRandom()) };
    }
    if (await killProcess(processes.skein)) return { host: host.name };
    throw new SkeinError('deadline-exceeded', `skein on ${host.name} outlives SIGKILL`);
  });
}

/**
 * Pauses a host's Skein process, as an overloaded machine would, or its container runtime, until
 * labResume. Returns the host's name.
 */
export function labPause(name: string, hostName: string, role: Role = 'skein'): Promise<string> {
  return onProcess({ name, hostName, role }, pauseProcess);
}

/** Resumes the paused processes of a host; does nothing to running ones. */
export async function labResume(name: string, hostName: string): Promise<void> {
  await onLab(name, async (lab) => {
    const { skein, dockerd, containerd } = lab.processesOf(hostOf(lab.plan, hostName));
    await resumeProcess(skein);
    await resumeProcess(containerd ?? dockerd);
  });
}

/** Stops the main thread of a host's Skein process, but not the others. Returns the host's name. */
export function labStall(name: string, hostName: string): Promise<string> {
  return onProcess({ name, hostName }, (skein, host) => stallMainThread(host, skein));
}

/** Limits a host's Skein process to `percent` of one core. Returns the host's name. */
export function labCpu(name: string, hostName: string, percent: number): Promise<string> {
  return onProcess({ name, hostName }, (skein, host, plan) =>
    limitCpu(limitedCgroupOf(plan, host), skein, percent),
  );
}

/** Leaves a host's Skein process no free file descriptor. Returns the host's name. */
export function labExhaustDescriptors(name: string, hostName: string): Promise<string> {
  return onProcess({ name, hostName }, exhaustDescriptors);
}

/** Makes a host's port lose all IP packets of more than `bytes`. Returns the host's name. */
export function labMtu(name: string, hostName: string, bytes: number): Promise<string> {
  return onLab(name, async (lab) => {
    const host = await namedHost(lab, hostName);
    await setMtu(lab, host, bytes);
    return host.name;
  });
}

/**
 * Sets the condition of a host's disk (its Skein process' data directory). Returns the host's name.
 */
export async function labDisk(
  name: string,
  hostName: string,
  condition: DiskCondition,
): Promise<string> {
  return changeFaults(name, hostName, { disk: diskFaultsOf(condition) });
}

/**
 * Sets the offset of a host's wall clock to the machine's, in ms; negative: behind. Returns the
 * host's name.
 */
export async function labClock(
  name: string,
  hostName: string,
  clockOffsetMs: number,
): Promise<string> {
  if (!(Math.abs(clockOffsetMs) <= CLOCK_OFFSET_MS_MAX)) {
    throw new SkeinError('config-invalid', 'a clock can be wrong by a day at most, either way');
  }
  return changeFaults(name, hostName, { clockOffsetMs });
}

/** Ends every lasting fault of links, processes, disks and clocks. Killed processes stay down. */
export async function labHeal(name: string): Promise<void> {
  await onLab(name, async (lab) => {
    for (const host of lab.plan.hosts) {
      if ((await readFaults(host)) !== undefined) await writeFaults(host, NO_FAULTS);
      if (lab.state.diskMib) await unfillDataDisk(host);
      await healProcesses(lab.plan, host, lab.processesOf(host));
    }
    await healLinks(lab);
    if (lab.state.hollow) await setHollowFaults(lab, { cut: [] });
  });
}

/** Applies a fault to a process of a host. Throws config-invalid unless that process runs. */
function onProcess(
  { name, hostName, role = 'skein' }: { name: string; hostName: string; role?: Role },
  act: (id: ProcessId, host: HostPlan, plan: LabPlan) => Promise<unknown>,
): Promise<string> {
  return onLab(name, async (lab) => {
    const host = await namedHost(lab, hostName);
    if (role === 'runtime' && host.isWitness) {
      throw new SkeinError('config-invalid', 'the witness has no container runtime; name a node');
    }
    const program = role === 'runtime' ? daemonOf(lab.state, host.name) : role;
    const id = lab.processesOf(host)[program];
    if (!id || !(await isAlive(id))) {
      const remedy = `start it with: skein lab start ${host.name}${nameFlag(name)}`;
      throw new SkeinError('config-invalid', `${program} does not run on ${host.name}; ${remedy}`);
    }
    await act(id, host, lab.plan);
    return host.name;
  });
}

function changeFaults(name: string, hostName: string, change: Partial<HostFaults>) {
  return onLab(name, async (lab) => {
    const host = await namedHost(lab, hostName);
    await writeFaults(host, change);
    return host.name;
  });
}

async function namedHost(lab: LabSession, name: string): Promise<HostPlan> {
  const leader = /^leader(?::(.+))?$/.exec(name);
  return leader ? leaderOf(lab, leader[1]) : hostOf(lab.plan, name);
}
