/**
 * The commands that containerd runs in a container. CRI tells neither their IDs nor their pids, but
 * the shim keeps a file `<exec ID>.pid` in the container's bundle, from a command's start until
 * containerd has deleted the exec.
 */

import { readdir, readFile, readlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { readProcessStat } from '../../../../../../src/lib/linux/process-stat.ts';

export type ExecRecord = { readonly execId: string; readonly pid: number };

const PID_FILE = /^([0-9a-f]{64})\.pid$/;

/**
 * The bundle of the container whose main process is `pid`. Undefined if the container has exited,
 * or if its process is no child of the shim, as under gVisor. Never rejects.
 */
export async function bundleOf(id: string, pid: number): Promise<string | undefined> {
  try {
    const shim = (await readProcessStat(pid))?.parent;
    // The shim works in the bundle of the sandbox, which is next to those of the containers.
    const directory = dirname(await readlink(`/proc/${shim}/cwd`));
    const bundle = join(`/proc/${shim}/root`, directory, id);
    return Number(await readFile(join(bundle, 'init.pid'), 'utf8')) === pid ? bundle : undefined;
  } catch {
    return undefined;
  }
}

/** Includes commands that have exited while their streams are open. Never rejects. */
export async function execRecordsIn(bundle: string): Promise<ExecRecord[]> {
  const records: ExecRecord[] = [];
  for (const name of await readdir(bundle).catch(() => [])) {
    const execId = PID_FILE.exec(name)?.[1];
    if (execId === undefined) continue;
    const pid = Number(await readFile(join(bundle, name), 'utf8').catch(() => ''));
    if (pid > 0) records.push({ execId, pid });
  }
  return records;
}
