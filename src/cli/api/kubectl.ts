/** Runs kubectl, which knows every kind of credential, and turns its error output into errors. */

import { text } from 'node:stream/consumers';
import { ApiError, failure } from '../../api/status.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { attemptCommand, faultOf } from '../../lib/linux/command.ts';
import { type RunningProgram, startProgram } from '../../lib/linux/program.ts';
import { escapeControls } from '../output.ts';
import { kubectlEnvironment } from './kubectl-environment.ts';

export type KubeconfigFlags = { readonly kubeconfig?: string; readonly context?: string };

export type KubectlCall = KubeconfigFlags & {
  /** Default: none. */
  readonly input?: string;
  /** Default: `KUBECTL_MS`. */
  readonly deadlineMs?: number;
};

/** The context that the flags select, after kubectl has merged the kubeconfigs. */
export type KubeContext = {
  readonly name: string;
  readonly cluster: { readonly server: string; readonly 'certificate-authority-data'?: string };
  readonly user: string;
  readonly namespace: string;
};

/** What `kubectl config view --minify` prints. */
type MinifiedKubeconfig = {
  readonly clusters: readonly Pick<KubeContext, 'cluster'>[] | null;
  readonly contexts: readonly [
    { readonly name: string; readonly context: { user: string; namespace?: string } },
  ];
};

/**
 * The default deadline of a kubectl run. It is long because a credential plugin may wait for the
 * user to log in.
 */
export const KUBECTL_MS = 180_000;

const SERVER_ERROR = /Error from server(?: \((\w+)\))?: (.*)/s;
const INVALID = /^The \w+(?: ".*")? is invalid.*/ms;
const NO_ANSWER = /was refused|no route to host|host is down|timeout|timed out|deadline exceeded/;
const UNAUTHORIZED = 'You must be logged in to the server';
const UNKNOWN_PATH = 'the server could not find the requested resource';
/** kubectl prints the reason of a Status, but not its code. Any other reason counts as 400. */
const STATUS_CODES: Readonly<Record<string, number>> = {
  Forbidden: 403,
  NotFound: 404,
  MethodNotAllowed: 405,
  AlreadyExists: 409,
  Conflict: 409,
  Invalid: 422,
  TooManyRequests: 429,
  '': 500,
  InternalError: 500,
  ServerTimeout: 500,
  ServiceUnavailable: 503,
  Timeout: 504,
};

/** kubectl is missing, cannot use the kubeconfig, or got no answer from the server. */
export class KubectlError extends SkeinError {
  /** The last line of kubectl's error output. */
  readonly problem: string;

  constructor(
    problem: string,
    remedy = 'run this as root on a node, or where kubectl is installed and reaches the cluster',
  ) {
    super('peer-unreachable', `kubectl failed: ${problem}; ${remedy}`);
    this.problem = problem;
  }
}

/** The server has answered, but with more than `askKubectl` holds in memory. */
export class AnswerTooLargeError extends KubectlError {}

/** A NotFound for a path that the server does not serve, as opposed to a missing object. */
export class UnknownPathError extends ApiError {
  constructor() {
    const problem = 'the server of the kubeconfig does not serve what this command needs';
    const causes = 'it is no Skein node, a sandbox, or a node that has to be upgraded';
    super(failure(404, 'NotFound', `${problem}: ${causes}`).status);
  }
}

/** The start of a command line of kubectl that selects the cluster. */
export function kubectlCommand({ kubeconfig, context }: KubeconfigFlags): [string, ...string[]] {
  return [
    'kubectl',
    ...(kubeconfig ? [`--kubeconfig=${kubeconfig}`] : []),
    ...(context ? [`--context=${context}`] : []),
  ];
}

/**
 * Resolves with kubectl's output. Rejects with an ApiError if the server refuses, and with a
 * KubectlError for any other failure.
 */
export async function askKubectl(call: KubectlCall, ...args: string[]): Promise<string> {
  const [program, ...selection] = kubectlCommand(call);
  const env = await kubectlEnvironment(call.kubeconfig);
  const options = { env, input: call.input ?? '', deadlineMs: call.deadlineMs ?? KUBECTL_MS };
  const outcome = await attemptCommand(program, [...selection, ...args], options).catch(
    (error: unknown) => Promise.reject(new KubectlError(messageOf(error))),
  );
  if (outcome.error === undefined) return outcome.stdout;
  if (outcome.limit === 'output') throw new AnswerTooLargeError(outcome.error);
  throw errorFromOutput(outcome.stderr.trim() || outcome.error);
}

/** Yields the body of a GET as fast as the caller takes it. Throws like `askKubectl`. */
export async function* streamPath(
  flags: KubeconfigFlags,
  path: string,
): AsyncGenerator<Buffer, void> {
  const [program, ...selection] = kubectlCommand(flags);
  const env = await kubectlEnvironment(flags.kubeconfig);
  let kubectl: RunningProgram;
  try {
    kubectl = startProgram(program, [...selection, 'get', '--raw', path], { env });
  } catch (error) {
    throw new KubectlError(messageOf(error));
  }
  try {
    kubectl.stdin.end();
    const errorOutput = text(kubectl.stderr);
    yield* kubectl.stdout;
    const fault = faultOf(await kubectl.ended);
    if (fault !== undefined) throw errorFromOutput((await errorOutput).trim() || fault);
  } finally {
    kubectl.kill();
  }
}

/** Contacts no server. Rejects with a KubectlError if the flags select no context. */
export async function readContext(flags: KubeconfigFlags): Promise<KubeContext> {
  const view = await askKubectl(flags, 'config', 'view', '--minify', '--flatten', '-o=json');
  const { clusters, contexts } = JSON.parse(view) as MinifiedKubeconfig;
  const cluster = clusters?.[0]?.cluster;
  if (cluster === undefined) throw new KubectlError('the context names no cluster');
  const { user, namespace } = contexts[0].context;
  return { name: contexts[0].name, cluster, user, namespace: namespace || 'default' };
}

/** kubectl prints the server's Status only as text, so this is the one place that matches on text. */
function errorFromOutput(output: string): SkeinError {
  const printable = output.split('\n').map(escapeControls).join('\n');
  const [, reason = '', message] = SERVER_ERROR.exec(printable) ?? [];
  if (message?.includes(UNKNOWN_PATH)) return new UnknownPathError();
  if (message !== undefined) return failure(STATUS_CODES[reason] ?? 400, reason, message);
  const [invalid] = INVALID.exec(printable) ?? [];
  if (invalid !== undefined) return failure(422, 'Invalid', invalid);
  if (printable.includes(UNAUTHORIZED)) {
    return failure(401, 'Unauthorized', "the kubeconfig's credential is invalid or has expired");
  }
  return new KubectlError(printable.split('\n').at(-1) ?? '', connectionRemedy(printable));
}

/**
 * Returns the remedy for a connection error: kubectl has no cluster configured and falls back to
 * localhost:8080, or the server does not answer, or HTTPS_PROXY is in the way.
 */
function connectionRemedy(output: string): string | undefined {
  const { KUBECONFIG, HTTPS_PROXY, https_proxy } = process.env;
  if (!/connection to the server|Unable to connect/.test(output)) return undefined;
  if (output.includes('server localhost:8080')) {
    const files = KUBECONFIG ? `the file in KUBECONFIG (${KUBECONFIG})` : 'your kubeconfig';
    return `kubectl tries that address if it knows no cluster: check that ${files} exists and has a current context`;
  }
  const otherNode = NO_ANSWER.test(output)
    ? "if that node is down, another node may answer: choose it with --context, put its address into the kubeconfig's server, or run this as root on that node"
    : undefined;
  if (!HTTPS_PROXY && !https_proxy) return otherNode;
  return `HTTPS_PROXY is set: if that proxy cannot reach the cluster, add the server's address to NO_PROXY${otherNode ? `; ${otherNode}` : ''}`;
}
