/** A hung file system: a FUSE mount without a server. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import type { Test } from 'tap';
import { runCommand } from '../../../../../src/lib/linux/command.ts';

/** Mounts it at `point` until the test ends; blocked calls then fail. */
export async function mountSilent(t: Test, point: string, source: string): Promise<void> {
  const device = openSync('/dev/fuse', 'r+');
  const options = 'fd=3,rootmode=40000,user_id=0,group_id=0,allow_other';
  // Without its helper, which would start a server.
  const args = ['-i', '-t', 'fuse', '-o', options, source, point];
  const mount = spawn('mount', args, { stdio: ['ignore', 'inherit', 'inherit', device] });
  const [code] = await once(mount, 'exit');
  t.teardown(async () => {
    // Synchronously: the whole thread pool may be blocked on this device.
    closeSync(device);
    await runCommand('umount', ['-l', point]);
  });
  if (code !== 0) throw new Error(`mount ended with code ${code}`);
}
