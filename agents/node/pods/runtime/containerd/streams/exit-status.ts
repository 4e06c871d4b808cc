/** How a command has ended, from what containerd says. Pure. */

import type { ExecExit } from '../../../../../../src/contracts/container-streams.ts';
import { jsonOrUndefined } from '../../../../../../src/lib/json-or-undefined.ts';

type Status = { readonly status?: string; readonly message?: string };

/** The exit code that Docker reports for a command that the OCI runtime could not start. */
export const CANNOT_RUN = 126;

export const ABORTED: ExecExit = { kind: 'failed', message: 'the session was aborted' };

/** `text` is all that the error stream of an attach has carried: a Kubernetes Status, or nothing. */
export function exitOf(text: string): ExecExit {
  const { status, message = text } = (jsonOrUndefined(text) ?? {}) as Status;
  if (status === undefined) return { kind: 'failed', message: 'containerd was lost' };
  if (status === 'Success') return { kind: 'exited', code: 0 };
  // The API server puts the same words in front again.
  return { kind: 'failed', message: message.replace(/^Internal error occurred: /, '') };
}

/**
 * The OCI runtime's explanation, if containerd's error says that the command could not start, as
 * for a missing program. containerd has no error code for that.
 */
export function startFailureIn(message: string): string | undefined {
  const found = /OCI runtime exec failed: .*/s.exec(message)?.[0];
  return found && `${found}\n`;
}
