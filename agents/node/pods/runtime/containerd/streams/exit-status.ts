/** How a command has ended, from what containerd says. Pure. */

import type { ExecExit } from '../../../../../../src/contracts/container-streams.ts';
import { jsonOrUndefined } from '../../../../../../src/lib/json-or-undefined.ts';

type Status = {
  readonly status?: string;
  readonly message?: string;
  readonly details?: { readonly causes?: readonly { reason?: string; message?: string }[] };
};

/** The exit code that Docker reports for a command that the OCI runtime could not start. */
export const CANNOT_RUN = 126;

/** `text` is all that the error stream has carried: a Kubernetes Status, or nothing. */
export function exitOf(text: string): ExecExit {
  const { status, message = text, details } = (jsonOrUndefined(text) ?? {}) as Status;
  if (status === undefined) return { kind: 'failed', message: 'containerd was lost' };
  if (status === 'Success') return { kind: 'exited', code: 0 };
  const code = details?.causes?.find(({ reason }) => reason === 'ExitCode')?.message;
  if (code !== undefined) return { kind: 'exited', code: Number(code) };
  // The API server puts the same words in front again.
  const prefix = /^(Internal error occurred: )?(error executing command in container: )?/;
  return { kind: 'failed', message: message.replace(prefix, '') };
}

/**
 * The OCI runtime's explanation, if containerd's error says that the command could not start, as
 * for a missing program. containerd has no error code for that.
 */
export function startFailureIn(message: string): string | undefined {
  const found = /OCI runtime exec failed: .*/s.exec(message)?.[0];
  return found && `${found}\n`;
}
