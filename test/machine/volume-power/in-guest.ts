/**
 * Runs in the guest, with the last release's source in /host. A second argument selects cases.
 *
 *     write   serves each case as a node does, writes records, and prints "<case> <n>" after each
 *     read    prints "<case> <role> <n>" for each copy that has the records up to n
 *
 * Each copy has a disk of its own: a loop device without direct I/O. The page cache of its file is
 * the disk's cache, which a flush empties and a power cut loses.
 */

import { open, readFile } from 'node:fs/promises';
import { runScript } from '../../../agents/node/common/disk-script.ts';
import { allocate, makeFileSystem } from '../../../agents/node/volumes/file-system.ts';
import { ReceiverDaemon } from '../../../src/features/volumes/node/receiver.ts';
import type { VolumePaths } from '../../../src/features/volumes/node/run-files.ts';
import { Session } from '../../../src/features/volumes/node/session.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import { syncDirectory } from '../../../src/lib/private-file.ts';
import type { VolumeSpec } from '../../../src/resources/storage/replicated/replicated-volume.ts';
import { LAST_RELEASE } from '../../e2e/support/releases.ts';
import { type Case, casesNamed, ROLES, type Role } from './cases.ts';

const [task, prefix = ''] = process.argv.slice(2);
const CASES = casesNamed(prefix);
const DISKS = '/var/tmp/disks';
const MOUNTS = '/run/disks';
const RECORD_BYTES = 4096;
const MIB = 1024 * 1024;
const LINK = 1;
/** Each record is written to the files of all lanes at once, so that writes and flushes overlap. */
const LANES = [1, 2, 3];
const RELEASED = `/host/${LAST_RELEASE}/src/features/volumes/node`;

/** Arguments: the disk's file, its mount point, and its file system. No timer of ext4 flushes it. */
const NEW_DISK = `set -e
mkdir -p "$(dirname "$1")" "$2"
rm -f "$1"
truncate -s 500M "$1"
mkfs.$3 -q "$1"
mount -o loop$([ $3 = xfs ] || echo ,commit=3600) "$1" "$2"
mkdir "$2/copy"`;

/** Arguments: the disk's file, and its mount point. Both file systems replay their journals. */
const OPEN_COPY = `set -e
mkdir -p "$2"
mount -o loop "$1" "$2"
mkdir -p "$2.volume"
mount -o loop "$2/copy/image" "$2.volume"`;

/** Arguments: a mount point. The setting may outlast the loop device, but not the guest's boot. */
const END_FLUSHES = `echo 'write through' > /sys/block/$(basename $(findmnt -no SOURCE "$1"))/queue/write_cache`;

const diskOf = (name: string, role: Role) => [`${DISKS}/${name}-${role}`, mountOf(name, role)];
const mountOf = (name: string, role: Role) => `${MOUNTS}/${name}-${role}`;
const imageOf = (name: string, role: Role) => `${mountOf(name, role)}/copy/image`;
const recordOf = (n: number) => Buffer.alloc(RECORD_BYTES, `${n}\n`);

if (task === 'write') {
  const directories = new Map<string, string>();
  for (const [name, one] of Object.entries(CASES)) directories.set(name, await serve(name, one));
  // From here on nothing but a flush empties a cache.
  const keepCaches =
    'sync; sysctl -q vm.dirty_writeback_centisecs=0 vm.dirty_background_ratio=50 vm.dirty_ratio=60';
  await runScript('keep the caches', keepCaches, []);
  await Promise.all(directories.entries().map(([name, directory]) => write(name, directory)));
} else {
  for (const name of Object.keys(CASES)) {
    for (const role of ROLES) console.log(name, role, await countRecords(name, role));
  }
}

/** Resolves with the directory for pods. */
async function serve(name: string, one: Case): Promise<string> {
  const { fsType = 'ext4', diskType = 'ext4' } = one;
  const sizeBytes = (fsType === 'xfs' ? 300 : 64) * MIB;
  const [image, otherImage] = [imageOf(name, 'primary'), imageOf(name, 'other')];
  for (const role of ROLES)
    await runScript('make a disk', NEW_DISK, [...diskOf(name, role), diskType]);
  await allocate(image, sizeBytes);
  await makeFileSystem(image, fsType);
  await runScript('copy the image', 'cp --reflink=never "$1" "$2"', [image, otherImage]);
  await allocate(otherImage, sizeBytes);

  const { released, writesThrough, usesNbd = false } = one;
  const Primary: typeof Session =
    released === 'primary' ? (await import(`${RELEASED}/session.ts`)).Session : Session;
  const Other: typeof ReceiverDaemon =
    released === 'other'
      ? (await import(`${RELEASED}/receiver.ts`)).ReceiverDaemon
      : ReceiverDaemon;
  const { signal } = new AbortController();
  const session = await Primary.create(pathsOf(name, 'primary'), sizeBytes, {
    writesThrough,
    usesNbd,
  });
  const other = new Other(pathsOf(name, 'other'));
  const step = { kind: 'start-receiver', link: LINK, primaryKey: session.key } as const;
  // A receiver takes a random port, so each needs an address of its own.
  const address = `127.0.1.${Object.keys(CASES).indexOf(name) + 1}`;
  await other.start({ ...step, withDigests: false, address, sizeBytes }, signal);
  const peer = other.observe();
  invariant(peer !== undefined, 'a receiver that has started is there', { name });
  await session.connect(sizeBytes, [peer], signal);
  await session.device.mount({ fsType } as VolumeSpec, false);

  if (one.sabotage === 'attribute') await runScript('sabotage', 'chattr -S "$1"', [image]);
  if (one.sabotage === 'flushes') {
    for (const role of ROLES) await runScript('sabotage', END_FLUSHES, [mountOf(name, role)]);
  }
  return `${session.device.mountPoint}/data`;
}

function pathsOf(name: string, role: Role): VolumePaths {
  const run = `/run/volumes/${Object.keys(CASES).indexOf(name)}-${role}`;
  return { name: role, copy: `${mountOf(name, role)}/copy`, run, daemons: `${run}.daemons` };
}

async function write(name: string, directory: string): Promise<never> {
  const lanes = await Promise.all(LANES.map((lane) => openLane(directory, lane)));
  await syncDirectory(directory);
  for (let n = 1; ; n++) {
    await Promise.all(lanes.map((writeRecord) => writeRecord(n)));
    console.log(name, n);
  }
}

/** An append needs the journal of the file system, and an overwrite only a flush. */
async function openLane(directory: string, lane: number): Promise<(n: number) => Promise<void>> {
  const log = await open(`${directory}/log${lane}`, 'a');
  const last = await open(`${directory}/last${lane}`, 'w');
  return async (n) => {
    await log.write(recordOf(n));
    await log.sync();
    await last.write(recordOf(n), 0, RECORD_BYTES, 0);
    await last.datasync();
  };
}

/** A copy that cannot be mounted has none. */
async function countRecords(name: string, role: Role): Promise<number> {
  const directory = `${mountOf(name, role)}.volume/data`;
  try {
    await runScript('open the copy', OPEN_COPY, diskOf(name, role));
    return Math.min(...(await Promise.all(LANES.map((lane) => countInLane(directory, lane)))));
  } catch (error) {
    console.error(`${name} ${role}: ${error}`);
    return 0;
  } finally {
    await runScript('close the copy', 'umount "$1.volume" "$1" || true', [mountOf(name, role)]);
  }
}

async function countInLane(directory: string, lane: number): Promise<number> {
  const log = await readFile(`${directory}/log${lane}`);
  const last = await readFile(`${directory}/last${lane}`, 'utf8');
  const has = (n: number) =>
    recordOf(n).equals(log.subarray((n - 1) * RECORD_BYTES, n * RECORD_BYTES));
  let count = 0;
  while (has(count + 1)) count++;
  return Math.min(count, Number.parseInt(last, 10) || 0);
}
