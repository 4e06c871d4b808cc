/** Loop devices that stand for a node's disks. */

import { truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Test } from 'tap';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { directory } from './volumes.ts';

export type LoopDevice = {
  readonly device: string;
  resize(sizeMib: number): Promise<void>;
};

/**
 * A blank device, whose blocks are in `folder` or in a new directory. After the test, the kernel
 * frees the device as soon as it is unmounted.
 */
export async function loopDevice(t: Test, sizeMib: number, folder?: string): Promise<LoopDevice> {
  const image = join(folder ?? (await directory()), 'image');
  await writeFile(image, '');
  await truncate(image, sizeMib * 2 ** 20);
  const device = (await runCommand('losetup', ['--find', '--show', image])).trim();
  t.teardown(() => runCommand('losetup', ['--detach', device]));
  return {
    device,
    async resize(newMib) {
      await truncate(image, newMib * 2 ** 20);
      await runCommand('losetup', ['--set-capacity', device]);
    },
  };
}
