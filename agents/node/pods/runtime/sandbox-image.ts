/**
 * The image of the sandbox container, made on the node itself: a static busybox and nothing else, so
 * that pods start without any registry.
 */

import { readFile } from 'node:fs/promises';
import { pack } from 'tar-stream';
import { sandboxBusybox } from '../../../../src/lib/linux/busybox.ts';

const APPLETS = ['sh', 'sleep'] as const;

/** A tar of a root file system: busybox under /bin, and links to it for the given applets. */
export async function busyboxTar(applets: readonly string[] = APPLETS): Promise<Buffer> {
  const binary = await readFile(sandboxBusybox());
  const tar = pack();
  const chunks: Buffer[] = [];
  tar.on('data', (chunk: unknown) => chunks.push(chunk as Buffer));
  const done = new Promise<void>((resolve, reject) => {
    tar.on('end', resolve);
    tar.on('error', reject);
  });
  // Fixed times: the same binary makes the same image on every node.
  const mtime = new Date(0);
  for (const name of ['bin', 'etc', 'tmp', 'dev', 'proc', 'sys']) {
    tar.entry({
      name: `${name}/`,
      type: 'directory',
      mode: name === 'tmp' ? 0o1777 : 0o755,
      mtime,
    });
  }
  tar.entry({ name: 'bin/busybox', mode: 0o755, mtime }, binary);
  for (const applet of applets) {
    tar.entry({ name: `bin/${applet}`, type: 'symlink', linkname: 'busybox', mtime });
  }
  tar.finalize();
  await done;
  return Buffer.concat(chunks);
}

/** The minimum: the pause process is idle. */
export const SANDBOX_CPU_SHARES = 2;

/** The sandbox's command. */
export const PAUSE_COMMAND = ['/bin/sleep', '2147483647'] as const;

/**
 * The sandbox's signal handler: waits until process 1 is the only process in its namespace. `$!` is
 * the shell's own idle child. It gets SIGKILL, because just after the fork it still has the trap
 * and would survive SIGTERM.
 */
const OUTLIVE =
  'kill -KILL $!; while set -- /proc/[0-9]*; [ $# -gt 1 ]; do sleep 0.2; done; exit 0';

/**
 * With shareProcessNamespace the sandbox is process 1 and must reap orphans, which a waiting shell
 * does. After SIGTERM it exits last, since the kernel kills all other processes when it does.
 */
export const PAUSE_REAPING_COMMAND = [
  '/bin/sh',
  '-c',
  `trap '${OUTLIVE}' TERM INT; while :; do sleep 2147483647 & wait; done`,
] as const;
