/**
 * Repairs the reservations of the IPAM plugin `host-local`: one file per IP, containing the
 * container id. A power failure can leave empty files, which the plugin never releases; they would
 * leak until no pod can start.
 */

import { access, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { SkeinError } from '../../../src/lib/errors.ts';
import { type FileLock, lockFile } from '../../../src/lib/linux/file-lock.ts';
import type { Attachment } from './attachments.ts';
import { type CniConfig, defaultConfig } from './cni.ts';
import { INTERFACE } from './cni-runner.ts';

export type Reservation = {
  readonly address: string;
  /** The container id; empty if the file has none. */
  readonly owner: string;
};

export type Attached = ReadonlyMap<string, Pick<Attachment, 'ips'>>;

export type ReservationChanges = {
  readonly remove: readonly string[];
  readonly write: readonly Reservation[];
};

/** The plugin's default dataDir, which other container runtimes may share. */
const SHARED_DIR = '/var/lib/cni/networks';
const LOCK = 'lock';
const LOCK_ATTEMPTS = 100;
const LOCK_RETRY_MS = 20;

/** The directory of a configuration's reservations; undefined if another plugin gives the addresses. */
export function reservationsOf({ name, plugins }: CniConfig): string | undefined {
  const ipams = plugins.map((plugin) => plugin['ipam'] as Record<string, unknown> | undefined);
  const ipam = ipams.find((one) => one?.['type'] === 'host-local');
  return ipam && join(String(ipam['dataDir'] ?? SHARED_DIR), name);
}

/** The directory of the built-in configuration's reservations. */
export const builtInReservations = (stateDir: string): string =>
  reservationsOf(defaultConfig([], 0, stateDir)) ?? stateDir;

/**
 * The changes that reserve exactly the IPs of `attached`. With `shared`, reservations with an owner
 * stay: they may be another runtime's. Pure.
 */
export function compareReservations(
  present: readonly Reservation[],
  attached: Attached,
  shared: boolean,
): ReservationChanges {
  const owners = new Map(
    [...attached].flatMap(([owner, { ips }]) => ips.map((address) => [address, owner] as const)),
  );
  const orphans = present.filter(
    ({ address, owner }) =>
      !owners.has(address) && (owner === '' || (!shared && !attached.has(owner))),
  );
  const held = new Set(present.flatMap(({ address, owner }) => (owner === '' ? [] : [address])));
  const write = [...owners]
    .filter(([address]) => !held.has(address))
    .map(([address, owner]) => ({ address, owner }));
  return { remove: orphans.map(({ address }) => address), write };
}

/**
 * Repairs `directory` under the plugin's lock, which covers creating and writing a file. Returns
 * the changes. While `isExpecting` holds, reservations of unknown owners stay. Rejects if the lock
 * cannot be acquired.
 */
export async function repairReservations(
  directory: string,
  attached: () => Promise<Attached>,
  isExpecting: () => boolean = () => false,
): Promise<ReservationChanges> {
  const isThere = await access(directory).then(
    () => true,
    () => false,
  );
  if (!isThere) return { remove: [], write: [] };
  const lock = await lockOf(directory);
  try {
    const present = await readReservations(directory);
    // Ask before reading the attachments: an expectation ends only after its attachment is stored.
    const shared = directory.startsWith(`${SHARED_DIR}/`) || isExpecting();
    const changes = compareReservations(present, await attached(), shared);
    for (const address of changes.remove) await rm(join(directory, address), { force: true });
    for (const { address, owner } of changes.write) {
      await writeFile(join(directory, address), `${owner}\r\n${INTERFACE}`, { mode: 0o644 });
    }
    return changes;
  } finally {
    await lock.release();
  }
}

/** Acquires the plugin's lock. It retries, since plugins hold the lock only for milliseconds. */
async function lockOf(directory: string): Promise<FileLock> {
  for (let attempt = 0; attempt < LOCK_ATTEMPTS; attempt++) {
    const outcome = await lockFile(join(directory, LOCK));
    if (outcome.kind === 'locked') return outcome.lock;
    await setTimeout(LOCK_RETRY_MS);
  }
  throw new SkeinError('network-failed', `${directory}/${LOCK} is held by another process`);
}

async function readReservations(directory: string): Promise<readonly Reservation[]> {
  const addresses = (await readdir(directory)).filter((name) => isIP(name) !== 0);
  return Promise.all(
    addresses.map(async (address) => {
      const text = await readFile(join(directory, address), 'utf8').catch(() => '');
      // After a power failure, some file systems leave zero bytes where the text should be.
      const [owner = ''] = text.replaceAll('\0', '').trim().split(/\s/);
      return { address, owner };
    }),
  );
}
