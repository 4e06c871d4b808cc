/** Composes a sandbox in this process: directory, replicas, front, login link and control socket. */

import { writeFile } from 'node:fs/promises';
import { adminAccess } from '../control/admin-access.ts';
import { controlSocketPath } from '../control/client.ts';
import { type ControlRoutes, serveControl } from '../control/server.ts';
import { waitUntil } from '../lab/wait.ts';
import { abortableWait } from '../lib/async.ts';
import { createLogger } from '../lib/logger.ts';
import { createDirectory, kubeconfigIn } from './directory.ts';
import { LOOPBACK, openFront } from './front.ts';
import { serveLoginLink } from './login-link.ts';
import { type ReplicaState, Replicas } from './replicas.ts';

export type Sandbox = {
  /** The path of an administrator's kubeconfig. */
  readonly kubeconfig: string;
  /** The link that logs in to the console. */
  readonly console: string;
};

/** The answer to `GET /status`. */
export type SandboxStatus = Sandbox & { readonly nodes: readonly ReplicaState[] };
/** The answer to `POST /kill`. `leader` is absent if too few nodes are left. */
export type Killed = { readonly killed: string; readonly leader?: string };

export type SandboxOptions = {
  /** Aborts the start, which then rejects with the code `aborted`. */
  readonly signal: AbortSignal;
  readonly report: (line: string) => void;
};

/** The sandbox is not ready before this service account exists: pods are refused without it. */
const DEFAULT_ACCOUNT = '/api/v1/namespaces/default/serviceaccounts/default';

/**
 * Starts a sandbox, and calls `use` when it is ready. Settles with the outcome of `use`, after the
 * sandbox has been removed.
 */
export async function withSandbox<T>(
  { signal, report }: SandboxOptions,
  use: (sandbox: Sandbox) => Promise<T>,
): Promise<T> {
  await using parts = new AsyncDisposableStack();
  const close = (part: { close(): Promise<void> | void }) => part.close();
  const directory = parts.adopt(await createDirectory(), (one) => one.remove());
  const replicas = parts.adopt(new Replicas(directory, report), (all) => all.stop());
  let ready: Sandbox | undefined;
  const socket = controlSocketPath(directory.path);
  const routes = routesOf(() => ready, replicas);
  parts.adopt(await serveControl(socket, routes, createLogger('error')), close);
  let authority = '';
  const sources = { upstream: () => replicas.upstream(), authority: () => authority };
  const front = parts.adopt(await openFront(sources), close);
  const server = `https://${LOOPBACK}:${front.port}`;
  const text = await abortableWait(replicas.create(server), signal);
  const kubeconfig = kubeconfigIn(directory.path);
  await writeFile(kubeconfig, text, { mode: 0o600 });
  report(`The API answers with ${kubeconfig}; two more nodes are joining.`);
  await abortableWait(replicas.grow(signal), signal);
  const admin = adminAccess(server, text);
  authority = admin.authority;
  await waitUntil('the default service account', () => admin.send('GET', DEFAULT_ACCOUNT), {
    signal,
  });
  const { link } = parts.adopt(await serveLoginLink(admin, front.port), close);
  ready = { kubeconfig, console: link };
  return await use(ready);
}

/** The routes of the control socket. Commands call only `/ready` while the sandbox is starting. */
function routesOf(ready: () => Sandbox | undefined, replicas: Replicas): ControlRoutes {
  const named = (node: unknown) => (node === undefined ? undefined : String(node));
  return {
    'GET /ready': () => ({ isReady: ready() !== undefined }),
    'GET /status': async () => ({ ...ready(), nodes: await replicas.states() }),
    'POST /kill': async ({ node = 'leader' }): Promise<Killed> => {
      const killed = node === 'leader' ? await replicas.leader() : String(node);
      await replicas.kill(killed);
      const left = (await replicas.states()).filter(({ state }) => state !== 'down');
      return { killed, ...(left.length > 1 && { leader: await replicas.leader() }) };
    },
    'POST /start': async ({ node }) => ({ started: await replicas.start(named(node)) }),
  };
}
