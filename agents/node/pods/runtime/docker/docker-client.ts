/** Creates clients of Docker's API for a given socket. */

import type { Agent } from 'node:http';
import Docker from 'dockerode';

/**
 * Returns a client of the daemon at `socketPath`. DOCKER_HOST is hidden while the client is
 * created. That variable is meant for a person's own commands, but the library would follow it, and
 * would fail if it is malformed.
 */
export function dockerAt(socketPath: string, { agent }: { readonly agent?: Agent } = {}): Docker {
  const { DOCKER_HOST: before } = process.env;
  delete process.env['DOCKER_HOST'];
  try {
    // The library takes an agent; its types do not say so.
    return new Docker({ socketPath, ...(agent && { agent }) } as Docker.DockerOptions);
  } finally {
    if (before !== undefined) process.env['DOCKER_HOST'] = before;
  }
}
