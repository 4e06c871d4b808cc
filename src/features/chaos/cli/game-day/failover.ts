/** A client for commands that must outlive a node: it moves on to a server that still answers. */

import {
  type ApiClient,
  type ApiRequest,
  createApiClient,
  isRefusal,
} from '../../../../cli/api/client.ts';
import { connect } from '../../../../cli/api/connect.ts';
import { type KubeconfigFlags, KubectlError, readContext } from '../../../../cli/api/kubectl.ts';
import type { ConsoleServer } from '../../../../contracts/console-session.ts';
import { SkeinError } from '../../../../lib/errors.ts';

export type Connection = {
  readonly api: ApiClient;
  /** The namespace of the kubeconfig's context. */
  readonly namespace: string;
};

/** A node without power sends nothing, not even a TCP reset, so only a timeout ends the request. */
const REQUEST_TIMEOUT = '--request-timeout=6s';
const SERVERS_MAX = 24;

/**
 * Asks the kubeconfig's server for the cluster's other servers, and rejects if it does not answer.
 * Each later request tries the servers in turn, each at most once. So a write whose answer was lost
 * is sent again, to the next server.
 */
export async function connectWithFailover(
  flags: KubeconfigFlags,
  onSwitch: (origin: string) => void,
): Promise<Connection> {
  const { cluster, namespace } = await readContext(flags);
  /** The server that answered last comes first. */
  let servers: readonly string[] = [cluster.server];
  const api = createApiClient(async <T>(request: ApiRequest) => {
    const order = servers;
    const problems: string[] = [];
    for (const [index, server] of order.entries()) {
      const where = server === cluster.server ? [] : [`--server=${server}`];
      try {
        const answer = await connect(flags, [...where, REQUEST_TIMEOUT]).send<T>(request);
        servers = [...order.slice(index), ...order.slice(0, index)];
        if (index > 0) onSwitch(server);
        return answer;
      } catch (error) {
        const problem = problemOfOneServer(error);
        if (problem === undefined) throw error;
        problems.push(problem);
      }
    }
    const text = `the cluster does not answer: ${problems[0]}`;
    throw new SkeinError('peer-unreachable', text, { retryable: true });
  });
  const origins = await readOrigins(api, cluster.server);
  servers = [...new Set([...servers, ...origins])].slice(0, SERVERS_MAX);
  return { api, namespace };
}

/**
 * Returns the error's message if another server might succeed. Returns undefined for an error that
 * every server would give.
 */
function problemOfOneServer(error: unknown): string | undefined {
  if (error instanceof KubectlError) return error.problem;
  if (!isRefusal(error)) return undefined;
  return error.status.code === 429 || error.status.code >= 500 ? error.message : undefined;
}

/**
 * Returns the origins of the cluster's servers. Only https origins are used, because kubectl
 * verifies those against the CA before it sends a credential.
 */
async function readOrigins(api: ApiClient, server: string): Promise<string[]> {
  const { servers } = await api
    .get<{ servers: readonly ConsoleServer[] }>('/skein/v1/servers')
    .catch((cause: unknown) => {
      if (!isRefusal(cause, 'NotFound', 'Forbidden')) throw cause;
      const problem = `${server} is no Skein node, or one of 0.3.0 or earlier`;
      throw new SkeinError('remote-failed', problem, { cause });
    });
  return servers.map(({ origin }) => origin).filter((origin) => origin.startsWith('https://'));
}
