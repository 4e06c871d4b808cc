/** The API through kubectl, as the user of a kubeconfig, at whichever node still answers. */

import { type KubeconfigFlags, kubectlSaid, runKubectl } from '../../../../cli/cluster-access.ts';
import { escapeControls } from '../../../../cli/describe-why.ts';
import type { ConsoleServer } from '../../../../contracts/console-session.ts';
import { SkeinError } from '../../../../lib/errors.ts';

/** The server's answer that a request is wrong or not allowed. Another node would give the same. */
export class Refusal extends SkeinError {
  /** As in a Status: `NotFound`, `Forbidden`, `Invalid`. */
  readonly reason: string;

  constructor(reason: string, message: string) {
    super('api-status', message);
    this.reason = reason;
  }
}

/** Each method rejects with a Refusal, or with peer-unreachable if no server answers. */
export type Api = {
  get<T>(path: string): Promise<T>;
  create<T>(path: string, body: object): Promise<T>;
  delete(path: string): Promise<void>;
  /** `object` is `<resource>.<group>/<name>`, and `annotation` is `<key>=<value>`. */
  annotate(namespace: string, object: string, annotation: string): Promise<void>;
};

export type Connection = {
  readonly api: Api;
  /** That of the kubeconfig's context. */
  readonly namespace: string;
};

type Kubeconfig = {
  readonly clusters?: readonly { readonly cluster: { readonly server?: string } }[];
  readonly contexts?: readonly { readonly context: { readonly namespace?: string } }[];
};

/** A node without power answers nothing, not even a reset. */
const REQUEST_TIMEOUT = '--request-timeout=6s';
const SERVERS_MAX = 24;
const SERVER_ERROR = /^Error from server(?: \((\w+)\))?: (.*)/ms;
const INVALID = /^The \w+(?: ".*")? is invalid.*/ms;
const UNAUTHORIZED = /You must be logged in to the server/;
/** Another node, or a later attempt, may do better. */
const PASSING = [
  '',
  'ServiceUnavailable',
  'Timeout',
  'ServerTimeout',
  'TooManyRequests',
  'InternalError',
];

/** True if `error` is a Refusal, for one of `reasons` if any is given. */
export function isRefusal(error: unknown, ...reasons: readonly string[]): error is Refusal {
  return error instanceof Refusal && (reasons.length === 0 || reasons.includes(error.reason));
}

/** Learns the cluster's other servers from that of the kubeconfig. Rejects if that does not answer. */
export async function connect(
  flags: KubeconfigFlags,
  onSwitch: (origin: string) => void,
): Promise<Connection> {
  const view = await runKubectl(flags, 'config', 'view', '--minify', '-o=json').catch((cause) => {
    const remedy = 'this needs kubectl and a kubeconfig: see --kubeconfig and --context';
    const problem = lastLine(kubectlSaid(cause, '-o=json'));
    throw new SkeinError('config-invalid', `${problem}; ${remedy}`, { cause });
  });
  const { clusters, contexts } = JSON.parse(view) as Kubeconfig;
  const own = clusters?.[0]?.cluster.server ?? '';
  const api = new KubectlApi(flags, own, onSwitch);
  const { servers } = await api
    .get<{ servers: readonly ConsoleServer[] }>('/skein/v1/servers')
    .catch((error: unknown) => {
      if (!isRefusal(error, 'NotFound', 'Forbidden')) throw error;
      const problem = `${own} is no Skein node, or one of 0.3.0 or earlier, which has no game days`;
      throw new SkeinError('remote-failed', problem, { cause: error });
    });
  api.learn(servers.map(({ origin }) => origin));
  return { api, namespace: contexts?.[0]?.context.namespace || 'default' };
}

class KubectlApi implements Api {
  readonly #flags: KubeconfigFlags;
  readonly #own: string;
  readonly #onSwitch: (origin: string) => void;
  /** The one that answered last comes first. */
  #servers: readonly string[];

  constructor(flags: KubeconfigFlags, own: string, onSwitch: (origin: string) => void) {
    this.#flags = flags;
    this.#own = own;
    this.#onSwitch = onSwitch;
    this.#servers = [own];
  }

  /** kubectl verifies each with the kubeconfig's CA before it sends a credential. */
  learn(origins: readonly string[]): void {
    const secure = origins.filter((origin) => origin.startsWith('https://'));
    this.#servers = [...new Set([...this.#servers, ...secure])].slice(0, SERVERS_MAX);
  }

  async get<T>(path: string): Promise<T> {
    return parseAnswer(await this.#run(['get', '--raw', path]), path);
  }

  async create<T>(path: string, body: object): Promise<T> {
    const answer = await this.#run(['create', '-f', '-', '--raw', path], JSON.stringify(body));
    return parseAnswer(answer, path);
  }

  async delete(path: string): Promise<void> {
    await this.#run(['delete', '--raw', path]);
  }

  async annotate(namespace: string, object: string, annotation: string): Promise<void> {
    await this.#run(['annotate', `--namespace=${namespace}`, '--overwrite', object, annotation]);
  }

  /** Asks each server once. A write whose answer was lost is so repeated. */
  async #run(args: readonly string[], input = ''): Promise<string> {
    const servers = this.#servers;
    let firstProblem: string | undefined;
    for (const [index, server] of servers.entries()) {
      const where = server === this.#own ? [] : [`--server=${server}`];
      try {
        const call = { ...this.#flags, input };
        const answer = await runKubectl(call, ...where, REQUEST_TIMEOUT, ...args);
        this.#servers = [...servers.slice(index), ...servers.slice(0, index)];
        if (index > 0) this.#onSwitch(server);
        return answer;
      } catch (failure) {
        const said = kubectlSaid(failure, args.at(-1) ?? '');
        const refusal = refusalIn(said);
        if (refusal !== undefined) throw refusal;
        firstProblem ??= lastLine(said);
      }
    }
    throw new SkeinError('peer-unreachable', `the cluster does not answer: ${firstProblem}`, {
      retryable: true,
    });
  }
}

/** kubectl prints a Status only in words. */
function refusalIn(said: string): Refusal | undefined {
  if (UNAUTHORIZED.test(said)) {
    return new Refusal('Unauthorized', "the kubeconfig's credential is invalid or has expired");
  }
  const [invalid] = INVALID.exec(said) ?? [];
  if (invalid !== undefined) return new Refusal('Invalid', printable(invalid));
  const [, reason = '', message = ''] = SERVER_ERROR.exec(said) ?? [];
  return PASSING.includes(reason) ? undefined : new Refusal(reason, printable(message));
}

function parseAnswer<T>(text: string, path: string): T {
  try {
    return JSON.parse(text) as T;
  } catch (cause) {
    const problem = `the server of the kubeconfig is no Skein node: ${path} gives no JSON`;
    throw new SkeinError('remote-failed', problem, { cause });
  }
}

const printable = (text: string): string => text.trim().split('\n').map(escapeControls).join('\n');
const lastLine = (text: string): string => escapeControls(text.trim().split('\n').at(-1) ?? '');
