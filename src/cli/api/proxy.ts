/**
 * The transport for commands that send thousands of requests: `kubectl proxy` on a private socket.
 * One process serves all requests, with the server's whole Status and its warnings.
 */

import { mkdtemp } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ApiError, failure } from '../../api/status.ts';
import type { StatusObject } from '../../api/types.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { jsonOrUndefined } from '../../lib/json-or-undefined.ts';
import { startProgram } from '../../lib/linux/program.ts';
import { removeTree } from '../../lib/linux/remove-tree.ts';
import { http } from '../../lib/node-http.ts';
import { type ApiAnswer, type ApiRequest, pathWithQuery, type Transport } from './client.ts';
import { KUBECTL_MS, type KubeconfigFlags, kubectlCommand, readContext } from './kubectl.ts';
import { kubectlEnvironment } from './kubectl-environment.ts';

export type KubectlProxy = {
  readonly socketPath: string;
  /** The last line of kubectl's error output. */
  lastError(): string;
  close(): Promise<void>;
};

export type ProxyOptions = {
  /** Names the cluster in messages. */
  readonly title: string;
  /** The server uses the user agent as the field manager of a write that names no manager. */
  readonly userAgent: string;
};

const ANSWER_BYTES_MAX = 400 * 1024 * 1024;
const WARNING = /^299 \S+ "(.*)"$/s;
const ERROR_CHARACTERS_MAX = 4096;

/**
 * A shell script that runs kubectl only as long as its standard input stays open. Anyone who can
 * open the proxy's socket needs no credential, so the socket must not outlive this process. However
 * this process ends, the pipe closes; the script then removes the socket's folder (`$0`) and
 * signals its own process group with `kill 0`.
 */
const TIED_TO_INPUT = `
exec 3<&0
(read -r _ <&3; rm -rf "$0"; kill 0) >/dev/null 2>&1 &
exec "$@" </dev/null`;

/** Resolves once kubectl listens. Rejects with config-invalid if it ends before. */
export async function startProxy(flags: KubeconfigFlags): Promise<KubectlProxy> {
  const folder = await mkdtemp(join(tmpdir(), 'skein-proxy-'));
  const socketPath = join(folder, 'api.sock');
  const command = [
    ...kubectlCommand(flags),
    'proxy',
    `--unix-socket=${socketPath}`,
    '--append-server-path',
  ];
  const kubectl = startProgram('sh', ['-c', TIED_TO_INPUT, folder, ...command], {
    env: await kubectlEnvironment(flags.kubeconfig),
    ownGroup: true,
  });
  let errors = '';
  kubectl.stderr.on('data', (chunk: Buffer) => {
    errors = (errors + chunk).slice(-ERROR_CHARACTERS_MAX);
  });
  const lastError = () => errors.trim().split('\n').at(-1) ?? '';
  const close = async () => {
    kubectl.kill();
    await kubectl.ended;
    await removeTree(folder);
  };
  const timer = setTimeout(kubectl.kill, KUBECTL_MS);
  const listens = await new Promise<boolean>((resolve) => {
    kubectl.stdout.on('data', () => resolve(true));
    kubectl.stderr.once('close', () => resolve(false));
  }).finally(() => clearTimeout(timer));
  const problem = listens ? await whyNoServer(flags) : lastError() || 'kubectl proxy did not start';
  if (problem === undefined) return { socketPath, lastError, close };
  await close();
  throw new SkeinError('config-invalid', problem);
}

export function proxyTransport(proxy: KubectlProxy, options: ProxyOptions): Transport {
  return (request) => exchange(proxy, options, request);
}

/**
 * Returns an error message if `--kubeconfig` names a file that selects no cluster. With such a
 * file, kubectl would talk to whatever listens on localhost:8080.
 */
async function whyNoServer(flags: KubeconfigFlags): Promise<string | undefined> {
  if (!flags.kubeconfig) return undefined;
  const remedy = 'see whether the file is complete, and has a current-context';
  return readContext(flags).then(
    () => undefined,
    () => `--kubeconfig=${flags.kubeconfig} selects no cluster; ${remedy}`,
  );
}

async function exchange<T>(
  proxy: KubectlProxy,
  { title, userAgent }: ProxyOptions,
  request: ApiRequest,
): Promise<ApiAnswer<T>> {
  const unreachable = (why: string) =>
    new SkeinError('peer-unreachable', `${title} does not answer: ${why}`, { retryable: true });
  const { response, text } = await roundTrip(proxy, userAgent, request).catch((error: unknown) => {
    throw unreachable(proxy.lastError() || messageOf(error));
  });
  const code = response.statusCode ?? 500;
  const warnings = (response.headersDistinct['warning'] ?? []).map(
    (header) => WARNING.exec(header)?.[1]?.replace(/\\(.)/g, '$1') ?? header,
  );
  if (code < 300) {
    try {
      return { body: parseJson(text) as T, warnings };
    } catch {
      throw unreachable(`${request.path} gives no JSON; is it a Kubernetes API?`);
    }
  }
  const status = jsonOrUndefined(text) as StatusObject | undefined;
  if (status?.kind === 'Status') throw new ApiError(status);
  // `kubectl proxy` reports its own failures as a 500 without an Audit-Id header. Every answer of
  // an API server has that header.
  if (code === 500 && response.headers['audit-id'] === undefined)
    throw unreachable(text.trim().split('\n')[0] || proxy.lastError());
  throw failure(code, code === 404 ? 'NotFound' : '', text.trim() || `status ${code}`);
}

async function roundTrip({ socketPath }: KubectlProxy, userAgent: string, request: ApiRequest) {
  const { method, body } = request;
  const sent = body === undefined ? '' : JSON.stringify(body);
  const options = {
    socketPath,
    method,
    path: pathWithQuery(request),
    signal: AbortSignal.timeout(request.deadlineMs ?? KUBECTL_MS),
    headers: {
      accept: 'application/json',
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
      'content-length': Buffer.byteLength(sent),
      'user-agent': userAgent,
    },
  };
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    http.request(options, resolve).on('error', reject).end(sent);
  });
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > ANSWER_BYTES_MAX) throw new Error(`an answer exceeds ${ANSWER_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return { response, text: Buffer.concat(chunks).toString('utf8') };
}
