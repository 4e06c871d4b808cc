/** Finds the processes and loop devices of a lab's host, from the machine. */

import { readdir, readFile, readlink } from 'node:fs/promises';
import { identify, type ProcessId, pauseProcess } from '../../../src/faults/signals.ts';
import { processesIn } from '../../../src/lab/host-processes.ts';
import { hostOf } from '../../../src/lab/plan.ts';
import { loadLab } from '../../../src/lab/state.ts';

export type HostProcess = ProcessId & { readonly command: string };

/** Processes and devices vanish while they are read. */
const textOf = (path: string): Promise<string> => readFile(path, 'utf8').catch(() => '');

/** The daemons of `volume` on a host, with their supervisors. */
export async function volumeProcesses(
  lab: string,
  host: string,
  volume: string,
): Promise<HostProcess[]> {
  const found: HostProcess[] = [];
  for (const one of await hostProcesses(lab, host)) {
    const directory = await readlink(`/proc/${one.pid}/cwd`).catch(() => '');
    // qemu-storage-daemon has a root directory of its own.
    const hasCopy = (await textOf(`/proc/${one.pid}/mountinfo`)).includes(`/${volume} /copy `);
    if (hasCopy || `${directory} ${one.command}`.includes(volume)) found.push(one);
  }
  return found;
}

/** Stops every process of a host and of its containers, and returns them. */
export async function pauseHost(lab: string, host: string): Promise<ProcessId[]> {
  const found = new Map<number, ProcessId>(
    (await hostProcesses(lab, host)).map((one) => [one.pid, one]),
  );
  await Promise.all(found.values().map(pauseProcess));
  for (const { pid } of found.values()) {
    for (const child of await childrenOf(pid)) {
      if (await pauseProcess(child)) found.set(child.pid, child);
    }
  }
  return [...found.values()];
}

/** The loop devices mounted as volumes of the Skein process `pid`, as `loopDevices` names them. */
export async function loopDevicesOf(pid: number): Promise<string[]> {
  const mounts = await textOf(`/proc/${pid}/mounts`);
  return (await loopDevices()).filter((one) =>
    mounts.includes(`/dev/${one.split(' ')[0]} /var/lib/skein/volumes/`),
  );
}

/** The machine's loop devices in use, each with the number that tells this use from later ones. */
export async function loopDevices(): Promise<string[]> {
  const found: string[] = [];
  for (const name of await readdir('/sys/block')) {
    if ((await textOf(`/sys/block/${name}/loop/offset`)) === '') continue;
    found.push(`${name} ${await textOf(`/sys/block/${name}/diskseq`)}`.trim());
  }
  return found;
}

/** Without the launchers, which are outside the host's pid namespace. */
async function hostProcesses(lab: string, host: string): Promise<HostProcess[]> {
  const { netns } = hostOf((await loadLab(lab)).plan, host);
  return (await processesIn(netns)).filter(({ levels }) => levels > 1);
}

async function childrenOf(pid: number): Promise<ProcessId[]> {
  const threads = await readdir(`/proc/${pid}/task`).catch(() => []);
  const lists = await Promise.all(threads.map((id) => textOf(`/proc/${pid}/task/${id}/children`)));
  const pids = (lists.join(' ').match(/\d+/g) ?? []).map(Number);
  return (await Promise.all(pids.map(identify))).filter((child) => child !== undefined);
}
