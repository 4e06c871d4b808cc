/**
 * Measures one product under a load, with the CPU time and the disk writes that the load causes.
 */

import { readFile, stat } from 'node:fs/promises';
import { cpuSecondsOf } from '../common/hosts.ts';
import type { Rate } from '../common/rates.ts';
import { type Endpoint, type KvLoad, runKvLoad } from './kv-client.ts';
import type { Group } from './peers.ts';
import type { Call } from './plan.ts';

export type LoadFigures = Rate & {
  /** Bytes written to the first member's disk per request, by any program. */
  readonly diskBytes: number;
};

/**
 * The load runs this long before it is measured, so that the members adapt to the number of clients
 * and the other product becomes idle.
 */
const SETTLE_SECONDS = 0.25;
/** As many as runKvLoad uses. */
const KEYS = 1000;
/** The unit of /proc/diskstats. */
const SECTOR_BYTES = 512;

/** Writes the keys that gets expect, and then runs each call under `load`. */
export async function warmUp(
  group: Group,
  calls: readonly Call[],
  load: Pick<KvLoad, 'clients' | 'seconds'>,
): Promise<void> {
  const at = await leaderFirst(group);
  await runKvLoad(at, { call: 'put', clients: load.clients, requests: KEYS });
  for (const call of calls) await runKvLoad(at, { ...load, call });
}

export async function measureLoad(group: Group, load: KvLoad): Promise<LoadFigures> {
  const at = await leaderFirst(group);
  await runKvLoad(at, { ...load, seconds: SETTLE_SECONDS });
  const [disk = '/'] = group.directories;
  const before = { cpu: await cpuSecondsOf(group.pids), bytes: await writtenBytes(disk) };
  const { perSecond, p99Ms, requests } = await runKvLoad(at, load);
  const after = { cpu: await cpuSecondsOf(group.pids), bytes: await writtenBytes(disk) };
  const cpuMs = ((after.cpu - before.cpu) * 1000) / requests;
  return { perSecond, p99Ms, cpuMs, diskBytes: (after.bytes - before.bytes) / requests };
}

/** Returns the endpoints with the leader first, so that a single client talks to the leader. */
async function leaderFirst(group: Group): Promise<Endpoint[]> {
  const leader = await group.leader();
  const hosts = [leader, ...group.hosts.filter((host) => host !== leader)];
  return hosts.map((host) => group.endpointOf(host));
}

/**
 * Returns the total bytes written to the disk that holds `path`, or NaN if /proc/diskstats does not
 * list it. They are counted at the device, because the kernel rounds its figure for a process up to
 * the page cache's large pages.
 */
async function writtenBytes(path: string): Promise<number> {
  const { dev } = await stat(path);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >> 12) & 0xfff00)];
  const lines = (await readFile('/proc/diskstats', 'utf8')).split('\n');
  const fields = lines.map((line) => line.trim().split(/\s+/));
  const device = fields.find(([one, other]) => one === `${major}` && other === `${minor}`);
  return Number(device?.[9]) * SECTOR_BYTES;
}
