/** The logs of Docker's containers. Docker's own follower loses lines at a rotation. */

import type Docker from 'dockerode';
import type { LogOptions } from '../../../../../src/contracts/container-streams.ts';
import { readLog, readOptionsOf } from '../logs/log-reader.ts';
import { confirmExit } from './confirm-exit.ts';

/**
 * The container's stdout and stderr in the order written. Docker provides the path and the exit;
 * the files are read directly.
 */
export async function dockerLogs(
  docker: Docker,
  id: string,
  options: Omit<LogOptions, 'previous'>,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const container = docker.getContainer(id);
  const { LogPath } = await container.inspect({ abortSignal: signal });
  if (!LogPath) throw new Error('the container has no log file');
  const reading = readOptionsOf(options, () => endOf(container, signal));
  return readLog(LogPath, reading, signal);
}

/**
 * Resolves when the container has exited. The log is complete by then: Docker closes it before it
 * reports the exit. Rejects if the daemon is lost first.
 */
async function endOf(container: Docker.Container, signal: AbortSignal): Promise<void> {
  await container.wait({ abortSignal: signal }).catch(() => {});
  if (!signal.aborted) await confirmExit(container);
}
