/** Proves that a copy can be mounted, before its node opens the volume and others depend on it. */

import { dirname } from 'node:path';
import { runScript } from '../../../../agents/node/common/disk-script.ts';
import type { FileSystemType } from '../../../resources/storage/replicated/replicated-volume.ts';

export type Trial = {
  readonly fsType: FileSystemType;
  /**
   * Mounts read-write, which replays the journal and changes the image. Set it only for a dirty
   * volume, because the copies of a clean volume must stay equal.
   */
  readonly mayWrite: boolean;
};

/**
 * Arguments: image, type, options of mount, options of losetup. The mount has a namespace of its own
 * and the device is detached while open, so nothing is left however the script ends.
 */
const TRIAL_SCRIPT = `
set -e
directory=$(dirname "$1")
exec 8< "$directory"
flock 8
device=$(losetup --find --show --sector-size 4096 $4 "$1")
exec 9< $device
losetup --detach $device
losetup --direct-io=on $device 2> /dev/null || true
unshare --mount sh -ec '
  mount -t $1 -o $2 $3 "$4"
  ls -l "$4" > /dev/null
  umount "$4"' sh $2 $3 $device "$directory"`;

/** Rejects with the message of mount(8). No daemon may write to the image meanwhile. */
export function tryMount(image: string, { fsType, mayWrite }: Trial): Promise<void> {
  const options = [mayWrite ? 'rw' : 'ro,norecovery', ...(fsType === 'xfs' ? ['nouuid'] : [])];
  const args = [image, fsType, options.join(), mayWrite ? '' : '--read-only'];
  return runScript('mount its file system', TRIAL_SCRIPT, args);
}

/** Waits for the end of a trial mount that is left from before a restart of the Skein process. */
export function trialEnded(image: string): Promise<void> {
  return runScript('wait for a mount', 'flock "$1" true', [dirname(image)]);
}
