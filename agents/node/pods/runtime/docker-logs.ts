/** Logs of a container: Docker says where they are and when the container ends; the files are read here. */

import type Docker from 'dockerode';
import type { LogOptions } from '../../../../src/lib/container-streams.ts';
import { type ReadLogOptions, readLog } from './log-reader.ts';

/** Log bytes of standard output and error in the order Docker wrote them. */
export async function dockerLogs(
  docker: Docker,
  id: string,
  options: Omit<LogOptions, 'previous'>,
  signal: AbortSignal,
): Promise<AsyncIterable<Uint8Array>> {
  const container = docker.getContainer(id);
  const { LogPath } = await container.inspect({ abortSignal: signal });
  if (!LogPath) throw new Error('the container has no log file');
  const { follow = false, sinceTime, sinceSeconds } = options;
  const sinceMs =
    sinceTime === undefined
      ? sinceSeconds && Math.max(0, Date.now() - sinceSeconds * 1000)
      : Date.parse(sinceTime);
  return readLog(
    LogPath,
    {
      ...(options as Pick<ReadLogOptions, 'timestamps' | 'tailLines' | 'limitBytes'>),
      ...(sinceMs ? { sinceMs } : {}),
      ...(follow ? { ended: endOf(container, signal) } : {}),
    },
    signal,
  );
}

/** Docker closes the log before it tells of the end. A daemon that goes away tells nothing more either. */
async function endOf(container: Docker.Container, signal: AbortSignal): Promise<void> {
  await container.wait({ abortSignal: signal }).catch(() => {});
}
