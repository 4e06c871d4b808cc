/** The permissions that the kubelet API asks for, with KEP-2862's fine-grained subresources. */

import { type Authorizer, holdsAny } from '../auth/authorizer.ts';
import { failure } from '../status.ts';
import type { UserInfo } from '../types.ts';

export type KubeletRequest = {
  readonly user: UserInfo;
  readonly method: string;
  /** The first segment of the path. */
  readonly root: string;
  readonly nodeName: string;
};

const VERBS: Readonly<Record<string, string>> = {
  GET: 'get',
  HEAD: 'get',
  POST: 'create',
  PUT: 'update',
  PATCH: 'patch',
  DELETE: 'delete',
};

/**
 * The subresources of `nodes` by the path's first segment. A permission for any one of those listed
 * is enough. All other paths need `proxy`.
 */
const SUBRESOURCES: ReadonlyMap<string, readonly string[]> = new Map([
  ['metrics', ['metrics']],
  ['stats', ['stats']],
  ['logs', ['log']],
  ['checkpoint', ['checkpoint']],
  ['pods', ['pods', 'proxy']],
  ['runningpods', ['pods', 'proxy']],
  ['healthz', ['healthz', 'proxy']],
  ['configz', ['configz', 'proxy']],
]);

/**
 * These paths need the verb `create`, although a WebSocket begins with GET. This is stricter than
 * upstream, where `get` on `nodes/proxy`, which monitoring charts grant, is enough to run commands
 * in every pod.
 */
const SESSIONS: readonly string[] = ['exec', 'attach', 'portForward'];

/** Rejects with 403 and a kubelet's message unless it is allowed; with 503 if a webhook fails. */
export async function authorizeKubeletRequest(
  authorizer: Authorizer,
  request: KubeletRequest,
): Promise<void> {
  const { user, method, root, nodeName } = request;
  const verb = SESSIONS.includes(root) ? 'create' : (VERBS[method] ?? '');
  const subresources = SUBRESOURCES.get(root) ?? ['proxy'];
  const node = { user, verb, group: '', resource: 'nodes', namespace: '', name: nodeName };
  const choices = subresources.map((subresource) => ({ ...node, version: 'v1', subresource }));
  if (await holdsAny(authorizer, choices)) return;
  const asked = `verb=${verb}, resource=nodes, subresource(s)=[${subresources.join(' ')}]`;
  throw failure(403, 'Forbidden', `Forbidden (user=${user.name}, ${asked})`);
}
