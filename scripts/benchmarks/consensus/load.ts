/** One product's turn under a load, with the CPU time and the disk writes that it causes. */

import { readFile, stat } from 'node:fs/promises';
import { cpuSecondsOf } from '../common/hosts.ts';
import type { Rate } from '../common/rates.ts';
import { type Endpoint, type KvLoad, runKvLoad } from './kv-client.ts';
import type { Group } from './peers.ts';
import type { Call } from './plan.ts';

export type LoadFigures = Rate & {
  /** Bytes for each request that the first member's disk was sent, by whichever program. */
  readonly diskBytes: number;
};

/** Not measured: the members adapt to the number of clients, and the other product comes to rest. */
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

/** The first client, which may be the only one, talks to the leader. */
async function leaderFirst(group: Group): Promise<Endpoint[]> {
  const leader = await group.leader();
  const hosts = [leader, ...group.hosts.filter((host) => host !== leader)];
  return hosts.map((host) => group.endpointOf(host));
}

/**
 * Bytes the disk that holds `path` was ever sent. Counted at the device: what the kernel ascribes to a process is rounded up
 * to the pages of its cache, which are large. NaN where the disk is none that is counted.
 */
async function writtenBytes(path: string): Promise<number> {
  const { dev } = await stat(path);
  const [major, minor] = [(dev >> 8) & 0xfff, (dev & 0xff) | ((dev >> 12) & 0xfff00)];
  const lines = (await readFile('/proc/diskstats', 'utf8')).split('\n');
  const fields = lines.map((line) => line.trim().split(/\s+/));
  const device = fields.find(([one, other]) => one === `${major}` && other === `${minor}`);
  return Number(device?.[9]) * SECTOR_BYTES;
}
