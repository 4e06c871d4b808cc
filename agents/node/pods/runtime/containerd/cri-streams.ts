/** Exec and attach through containerd's streaming server. */

import type { ExecOptions, ExecSession } from '../../../../../src/contracts/container-streams.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import type { ExecResult, ExecSyncOptions } from '../../ports.ts';
import { type Cri, call } from './cri.ts';

export async function execToEnd(
  cri: Cri,
  run: ExecSyncOptions & { readonly id: string; readonly command: readonly string[] },
  signal: AbortSignal,
): Promise<ExecResult> {
  const { id, command, outputBytesMax = 10 * 1024 } = run;
  const { exitCode, stdout, stderr } = await call('running a command', signal, (options) =>
    cri.runtime.execSync({ containerId: id, cmd: [...command] }, options),
  );
  return { exitCode, output: Buffer.concat([stdout, stderr]).toString('utf8', 0, outputBytesMax) };
}

export async function execSession(
  _cri: Cri,
  _id: string,
  _options: ExecOptions,
  _signal: AbortSignal,
): Promise<ExecSession> {
  throw new SkeinError('runtime-failed', 'exec is not available on containerd');
}

export async function attachSession(
  _cri: Cri,
  _id: string,
  _options: Omit<ExecOptions, 'command'>,
  _signal: AbortSignal,
): Promise<ExecSession> {
  throw new SkeinError('runtime-failed', 'attach is not available on containerd');
}
