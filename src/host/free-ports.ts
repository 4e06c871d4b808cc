/**
 * Checks that the node's ports are free before anything is started: the error names the flag to
 * change.
 */

import { once } from 'node:events';
import { createServer } from 'node:net';
import { messageOf, SkeinError } from '../lib/errors.ts';
import { listenAddress } from '../settings/own-addresses.ts';
import { flagOf, type NodeConfig } from '../settings/settings.ts';

const PORT_KEYS = ['apiPort', 'meshPort'] as const;

/**
 * Rejects with config-invalid when a port is taken, or the listen address does not belong to this
 * machine.
 */
export async function checkPorts(config: NodeConfig): Promise<void> {
  for (const key of PORT_KEYS) await checkPort(config, key);
}

/** Returns the messages of `checkPorts` for all ports, instead of rejecting at the first. */
export async function portProblems(config: NodeConfig): Promise<string[]> {
  const checks = PORT_KEYS.map((key) => checkPort(config, key).then(() => [], messageOf));
  return [...new Set((await Promise.all(checks)).flat())];
}

async function checkPort(config: NodeConfig, key: 'apiPort' | 'meshPort'): Promise<void> {
  const host = listenAddress(config, config.advertiseAddress);
  const port = config[key];
  const server = createServer();
  try {
    await once(server.listen({ host, port, exclusive: true }), 'listening');
  } catch (cause) {
    throw new SkeinError('config-invalid', explain(cause, { flag: flagOf(key), host, port }), {
      cause,
    });
  } finally {
    await new Promise((resolve) => server.close(resolve));
  }
}

function explain(
  cause: unknown,
  { flag, host, port }: { readonly flag: string; readonly host: string; readonly port: number },
): string {
  switch ((cause as NodeJS.ErrnoException).code) {
    case 'EADDRINUSE':
      return `${flag}: another program listens on port ${port} of ${host} already (ss -ltnp shows which); stop it, or choose another port`;
    case 'EADDRNOTAVAIL':
      return `${flagOf('bindAddress')}: ${host} is no address of this machine`;
    case 'EACCES':
      return `${flag}: port ${port} may be used by root only`;
    default:
      return `${flag}: port ${port} of ${host} cannot be used: ${messageOf(cause)}`;
  }
}
