/**
 * Faults of a lab: killed and paused processes, power cuts, faults of disks and clocks; and healing
 * them.
 */

import { CLOCK_OFFSET_MS_MAX, type HostFaults, NO_FAULTS } from '../faults/shim-control.ts';
import { killProcess, pauseProcess, resumeProcess } from '../faults/signals.ts';
import { SkeinError } from '../lib/errors.ts';
import { entropyRandom } from '../lib/random.ts';
import { crashDataDisk, unfillDataDisk } from './data-disk.ts';
import { type DiskCondition, diskFaultsOf } from './disk-condition.ts';
import { setHollowFaults } from './hollow-faults.ts';
import { killHost, removeCgroups } from './host.ts';
import { readFaults, writeFaults } from './host-faults.ts';
import { healLinks } from './link-faults.ts';
import { removeHostLink, unplug } from './network.ts';
import { type HostPlan, hostOf } from './plan.ts';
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
      if (options.isSynced) return forgetUnsynced(host).then(() => ({ host: host.name }));
      return { host: host.name, lost: await loseUnsynced(host, entropyRandom()) };
    }
    if (await killProcess(processes.skein)) return { host: host.name };
    throw new SkeinError('deadline-exceeded', `skein on ${host.name} outlives SIGKILL`);
  });
}

/**
 * Pauses a host's Skein process, as an overloaded machine would, until labResume. Returns the
 * host's name.
 */
export async function labPause(name: string, hostName: string): Promise<string> {
  return onLab(name, async (lab) => {
    const host = await namedHost(lab, hostName);
    if (await pauseProcess(lab.processesOf(host).skein)) return host.name;
    throw new SkeinError(
      'config-invalid',
      `skein does not run on ${host.name}; start it with: skein lab start ${host.name}${nameFlag(name)}`,
    );
  });
}

/** Resumes a paused process; does nothing to a running one. */
export async function labResume(name: string, hostName: string): Promise<void> {
  await onLab(name, async (lab) =>
    resumeProcess(lab.processesOf(hostOf(lab.plan, hostName)).skein),
  );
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

/** Ends every lasting fault: cuts, delays, pauses, disks, clocks. Killed processes stay down. */
export async function labHeal(name: string): Promise<void> {
  await onLab(name, async (lab) => {
    for (const host of lab.plan.hosts) {
      if ((await readFaults(host)) !== undefined) await writeFaults(host, NO_FAULTS);
      if (lab.state.diskMib) await unfillDataDisk(host);
      await resumeProcess(lab.processesOf(host).skein);
    }
    await healLinks(lab);
    if (lab.state.hollow) await setHollowFaults(lab, { cut: [] });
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
