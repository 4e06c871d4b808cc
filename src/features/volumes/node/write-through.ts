/**
 * Tells whether a disk suits a session that writes through, and makes the primary's image
 * synchronous for it. README.md says what such a session gains and costs.
 */

import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { runScript, scriptOutput } from '../../../../agents/node/common/disk-script.ts';

/**
 * The slowest flush with which a session writes through. It is about the time that one request to
 * the volume takes, so writes without an fsync keep half of their rate.
 */
export const FLUSH_MS_MAX = 0.5;

/**
 * The statfs magic numbers of ext4 and XFS. Other file systems may accept the synchronous attribute
 * (`chattr +S`) and ignore it.
 */
const OBEY_SYNC_ATTRIBUTE = [0xef53, 0x58465342];
const PROBE_WRITES = 12;
/**
 * The cap on the time of a plain write, which is subtracted from that of a synchronous write. A
 * plain write that takes longer was delayed, and would hide a slow flush.
 */
const PLAIN_MS_MAX = 1;

/** Prints dd's summaries of single plain writes, and then of synchronous ones. */
const PROBE_SCRIPT = `
set -e
file=$1
trap 'rm -f "$file"' EXIT
overwrite() { dd if=/dev/zero of="$file" bs=4096 count=1 oflag=direct conv=notrunc$1 2>&1; }
rm -f "$file"
overwrite ,fsync > /dev/null
for n in $(seq ${PROBE_WRITES}); do overwrite; done
echo synchronous
chattr +S "$file"
for n in $(seq ${PROBE_WRITES}); do overwrite; done`;

/**
 * Sets the synchronous attribute if it is missing. The first word of lsattr's output lists the
 * attributes. The fsync makes the writes durable that were made while the attribute was missing.
 */
const RESTORE_SCRIPT = `
set -e
attributes=$(lsattr -d "$1")
case \${attributes%% *} in *S*) exit ;; esac
chattr +S "$1"
file_call fsync "$1"
echo restored`;

/**
 * How many ms the synchronous attribute adds to a write in `directory`. Infinity if the file system
 * may ignore the attribute, or if the disk is too full for the measurement.
 */
export async function measureFlushMs(directory: string): Promise<number> {
  if (!OBEY_SYNC_ATTRIBUTE.includes((await statfs(directory)).type)) return Infinity;
  const probe = scriptOutput('time a flush', PROBE_SCRIPT, [join(directory, 'probe')]);
  return flushMsOf(await probe.catch(() => ''));
}

/** Reads the probe's output. The fastest writes count, since a busy machine only adds time. */
export function flushMsOf(output: string): number {
  const [plainMs = Infinity, synchronousMs = Infinity] = output.split('synchronous').map((part) => {
    const seconds = [...part.matchAll(/copied, (\S+) s/g)].map(([, value]) => Number(value));
    return 1000 * Math.min(...seconds);
  });
  return synchronousMs - Math.min(plainMs, PLAIN_MS_MAX);
}

/** From now on the kernel completes a write to `image` only when it is durable. */
export function makeSynchronous(image: string): Promise<void> {
  return runScript('make the image synchronous', 'chattr +S "$1"', [image]);
}

/** If somebody has removed the attribute, sets it again and resolves with true. */
export async function maybeRestoreSynchronous(image: string): Promise<boolean> {
  return (await scriptOutput('keep the image synchronous', RESTORE_SCRIPT, [image])) !== '';
}

/**
 * Call this before a daemon opens `image`. It removes the synchronous attribute that an earlier
 * session may have left, and flushes the writes that a killed session left unflushed. A later
 * synchronous write would not necessarily flush those earlier writes.
 */
export function settleImage(image: string): Promise<void> {
  return runScript('flush the image', 'chattr -S "$1" 2> /dev/null; file_call fsync "$1"', [image]);
}
