/**
 * Formats, checks, mounts and grows the block devices of `local` volumes with `volumeMode`
 * Filesystem. Every step is a subprocess, so a failing disk does not block the node.
 */

import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { findProgram } from '../../../../src/lib/linux/find-program.ts';
import { runScript, scriptOutput } from '../../common/disk-script.ts';
import { type DeviceRequest, type DeviceState, planDevice } from './device-plan.ts';
import { mountAt } from './mounter.ts';

/** Long enough to replay a file system's journal. */
const MOUNT_DEADLINE_MS = 100_000;
/** Only ends a hang: a large disk takes minutes to format, check or grow. */
const TOOL_DEADLINE_MS = 3_600_000;

const PACKAGES: Readonly<Record<string, string>> = {
  ext2: 'e2fsprogs',
  ext3: 'e2fsprogs',
  ext4: 'e2fsprogs',
  xfs: 'xfsprogs',
  btrfs: 'btrfs-progs',
};

/** Prints `NAME=value` lines about the device $1. */
const PROBE_SCRIPT = `
blkid --probe --match-tag TYPE --match-tag USAGE --match-tag PTTYPE --output export "$1" || {
  [ $? = 2 ] || { echo "blkid cannot tell what $1 holds; see: wipefs $1" >&2; exit 1; }
}
echo "MOUNTED=$(findmnt --noheadings --first-only --output FS-OPTIONS --source "$1" | cut -c 1-2)"
`;

/** Reads the first 8 and the last 2 MiB of the device $1, where blkid looks for signatures. */
const READ_ENDS_SCRIPT = `
set -e
bytes=$(blockdev --getsize64 "$1")
mib=$((bytes >> 20))
dd if="$1" of=/dev/null bs=1M count=8 iflag=direct status=none
dd if="$1" of=/dev/null bs=1M skip=$((mib > 2 ? mib - 2 : 0)) iflag=direct status=none
`;

/**
 * Repairs what can be repaired without questions. Only an exit code with the bit 4 (errors remain)
 * stops the mount, because a file system may have no checker at all.
 */
const CHECK_SCRIPT = 'fsck -T -a "$1" >&2 || [ $(($? & 4)) = 0 ] || ! command -v fsck >/dev/null';

/** By the path of the device. */
const locks = new KeyedMutex();

/**
 * Mounts the device at the existing directory `point`, unless something is mounted there. `signal`
 * does not interrupt formatting or a check, because either would leave the device half written.
 */
export async function mountDevice(
  request: DeviceRequest,
  point: string,
  signal: AbortSignal,
): Promise<void> {
  const { device } = request;
  const end = await locks.take(device, signal);
  try {
    if (await mountAt(point)) return;
    const plan = planDevice(request, await inspect(device));
    if (plan.kind === 'refused') throw new Error(plan.why);
    signal.throwIfAborted();
    const { before, fsType, options } = plan;
    if (before === 'format') await format(device, fsType);
    if (before === 'check') {
      await scriptOutput(`repair ${device}; run fsck`, CHECK_SCRIPT, [device], TOOL_DEADLINE_MS);
    }
    // Without --rw, mount(8) silently mounts a write-protected device read-only.
    const writable = options.includes('rw') ? ['--rw'] : [];
    const args = [...writable, '-t', fsType, '-o', options.join(','), '--', device, point];
    await runCommand('mount', args, { deadlineMs: MOUNT_DEADLINE_MS, signal });
  } finally {
    end();
  }
}

/** Grows the file system that is mounted at `point` to the size of its device. */
export async function growDevice(point: string): Promise<void> {
  const mount = await mountAt(point);
  if (mount === undefined) throw new Error('the device is not mounted');
  const { type, source } = mount;
  if (type.startsWith('ext')) return runTool('resize2fs', type, [source]);
  if (type === 'xfs') return runTool('xfs_growfs', type, ['-d', point]);
  if (type === 'btrfs') return runTool('btrfs', type, ['filesystem', 'resize', 'max', point]);
  throw new Error(`a node can grow ext3, ext4, xfs and btrfs, but ${source} holds ${type}`);
}

/**
 * After a single failed read, blkid gives the same answer as for a blank device. So a device counts
 * as blank only if both of its ends can be read, and blkid then finds nothing a second time.
 */
async function inspect(device: string): Promise<DeviceState> {
  const state = await probe(device);
  if (state.type !== undefined) return state;
  await runScript(`read ${device}`, READ_ENDS_SCRIPT, [device]);
  return state.partitionTable === undefined ? probe(device) : state;
}

async function probe(device: string): Promise<DeviceState> {
  const output = await scriptOutput(`read ${device}`, PROBE_SCRIPT, [device]);
  const field = (name: string) => new RegExp(`^${name}=(.+)$`, 'm').exec(output)?.[1];
  const mode = field('MOUNTED');
  return {
    type: field('TYPE'),
    usage: field('USAGE'),
    partitionTable: field('PTTYPE'),
    mountedAs: mode === 'ro' || mode === 'rw' ? mode : undefined,
  };
}

function format(device: string, fsType: string): Promise<void> {
  // ext reserves no blocks for root, since pods could not use them.
  const flags = fsType.startsWith('ext') ? ['-q', '-F', '-m', '0'] : [];
  return runTool(`mkfs.${fsType}`, fsType, [...flags, device]);
}

async function runTool(program: string, fsType: string, args: readonly string[]): Promise<void> {
  const from = PACKAGES[fsType];
  const path = findProgram({ program, ...(from && { package: from }) });
  await runCommand(path, args, { deadlineMs: TOOL_DEADLINE_MS });
}
