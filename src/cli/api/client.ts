/** The client by which commands call the API as the user of a kubeconfig. */

import { ApiError, failure } from '../../api/status.ts';
import type { KubeObject } from '../../resources/types.ts';
import { pasteableKubectl } from '../output.ts';

export type Query = Readonly<Record<string, string>>;

export type ApiRequest = {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  /** Such as `/api/v1/namespaces/shop/pods`. */
  readonly path: string;
  readonly query?: Query;
  /** For a PATCH, a JSON merge patch. */
  readonly body?: object;
  /** Default: `KUBECTL_MS`. */
  readonly deadlineMs?: number;
};

export type ApiAnswer<T> = {
  readonly body: T;
  /** The server's Warning headers. Only the transport of `proxy.ts` sees them. */
  readonly warnings: readonly string[];
};

/** Rejects with an ApiError if the server refuses, and with peer-unreachable if it does not answer. */
export type Transport = <T = KubeObject>(request: ApiRequest) => Promise<ApiAnswer<T>>;

/** Each method rejects as a Transport does. */
export type ApiClient = {
  readonly send: Transport;
  get<T>(path: string): Promise<T>;
  /** As `get`, but resolves with undefined for NotFound. */
  find<T = KubeObject>(path: string): Promise<T | undefined>;
  /** Reads all pages; `query.limit` is the size of a page. Items have `apiVersion` and `kind`. */
  list<T = KubeObject>(path: string, query?: Query): Promise<T[]>;
  create<T>(path: string, body?: object): Promise<T>;
  replace<T>(path: string, body: object): Promise<T>;
  /** Applies a JSON merge patch to the object at `path`. */
  patch<T>(path: string, body: object): Promise<T>;
  delete(path: string): Promise<void>;
};

type Page = {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata?: { readonly continue?: string };
  readonly items: readonly object[] | null;
};

/** The path of Skein's own API group and version. */
export const SKEIN_GROUP = '/apis/skein.io/v1';

const PAGE_ITEMS = 250;
const LIST_ITEMS_MAX = 100_000;

export function createApiClient(send: Transport): ApiClient {
  const call = async <T>(request: ApiRequest): Promise<T> => (await send<T>(request)).body;
  return {
    send,
    get: (path) => call({ method: 'GET', path }),
    find: <T>(path: string) =>
      call<T>({ method: 'GET', path }).catch((error: unknown) =>
        isRefusal(error, 'NotFound') ? undefined : Promise.reject(error),
      ),
    list: (path, query = {}) => readAllPages(send, path, query),
    create: (path, body) => call({ method: 'POST', path, ...(body && { body }) }),
    replace: (path, body) => call({ method: 'PUT', path, body }),
    patch: (path, body) => call({ method: 'PATCH', path, body }),
    delete: async (path) => void (await send({ method: 'DELETE', path })),
  };
}

/** True if the server has answered with a failure, for one of `reasons` if any are given. */
export function isRefusal(error: unknown, ...reasons: readonly string[]): error is ApiError {
  return error instanceof ApiError && (reasons.length === 0 || reasons.includes(error.reason));
}

/**
 * Returns a copy of the error in which `pasteableKubectl` has added the user's cluster flags to the
 * kubectl commands. Pass only an error whose message Skein wrote, not one that quotes a user's
 * text.
 */
export function withPasteableAdvice({ status, message }: ApiError): ApiError {
  return new ApiError({ ...status, message: pasteableKubectl(message) });
}

export function pathWithQuery({ path, query }: Pick<ApiRequest, 'path' | 'query'>): string {
  const parameters = new URLSearchParams(query);
  return parameters.size === 0 ? path : `${path}?${parameters}`;
}

async function readAllPages<T>(send: Transport, path: string, given: Query): Promise<T[]> {
  const items: T[] = [];
  for (let next = ''; items.length <= LIST_ITEMS_MAX; ) {
    const query = { limit: String(PAGE_ITEMS), ...given, ...(next && { continue: next }) };
    const { body: page } = await send<Page>({ method: 'GET', path, query });
    const type = { apiVersion: page.apiVersion, kind: page.kind.replace(/List$/, '') };
    for (const item of page.items ?? []) items.push({ ...type, ...item } as T);
    next = page.metadata?.continue ?? '';
    if (next === '') return items;
  }
  throw failure(413, 'RequestEntityTooLarge', `there are more than ${LIST_ITEMS_MAX}`);
}
