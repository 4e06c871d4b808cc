/** Finds the name of the image that containerd runs as each pod's sandbox. CRI lets no client choose it. */

import { readFile, readlink } from 'node:fs/promises';
import { resolve } from 'node:path';
import { runCommand } from '../../../../../../src/lib/linux/command.ts';
import type { Cri } from '../cri.ts';
import { daemonPid } from '../daemon-pid.ts';

const DUMP_DEADLINE_MS = 10_000;

/**
 * containerd 2.x does not report the name, so its own program is asked for its settings. Rejects if
 * that program cannot be run, as when containerd is in another PID namespace.
 */
export async function dumpSandboxImage(cri: Cri, signal: AbortSignal): Promise<string> {
  const pid = await daemonPid(cri, signal);
  if (pid === undefined) throw new Error('containerd runs in another PID namespace');
  const file = configFileIn((await readFile(`/proc/${pid}/cmdline`, 'utf8')).split('\0'));
  const flags = file ? ['--config', resolve(await readlink(`/proc/${pid}/cwd`), file)] : [];
  const limits = { deadlineMs: DUMP_DEADLINE_MS, signal };
  const name = sandboxImageIn(
    await runCommand(`/proc/${pid}/exe`, [...flags, 'config', 'dump'], limits),
  );
  if (name === undefined) throw new Error('"containerd config dump" names no sandbox image');
  return name;
}

/** The value of `--config` or `-c`. Pure. */
export function configFileIn(args: readonly string[]): string | undefined {
  return /\0--?(?:config|c)[=\0]([^\0]+)/.exec(args.join('\0'))?.[1];
}

/** Reads the output of `containerd config dump`. Pure. */
function sandboxImageIn(dump: string): string | undefined {
  return /\.pinned_images\]\n[^[]*?^\s*sandbox = ['"](.+)['"]$/m.exec(dump)?.[1];
}

/** The name in the message with which containerd fails a sandbox whose image it cannot pull. Pure. */
export function missingImageIn(message: string): string | undefined {
  return /^starting the sandbox: (?:failed to start sandbox "\w+": )?failed to get sandbox image "([^"]+)"/.exec(
    message,
  )?.[1];
}
