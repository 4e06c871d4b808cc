/** Reads the lists that the checks need. */

import {
  type ApiClient,
  type ApiRequest,
  createApiClient,
  isRefusal,
} from '../../../../cli/api/client.ts';
import { AnswerTooLargeError, KubectlError } from '../../../../cli/api/kubectl.ts';
import { hasCode, messageOf } from '../../../../lib/errors.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { LISTS, type ListName, type ListSource, type Lists } from './cluster.ts';
import type { Readings } from './report.ts';

/** Each request runs kubectl, perhaps on a small machine that also runs a node. */
const LISTS_AT_ONCE = 3;
const PAGE_ITEMS = 500;
/** A page that is too large is requested again, with its number of items divided by this. */
const PAGE_DIVISOR = 5;

/** Reads each list once. A list that cannot be read becomes a failure, so this does not reject. */
export async function readLists(api: ApiClient, names: readonly ListName[]): Promise<Readings> {
  const lists: Partial<Record<ListName, readonly KubeObject[]>> = {};
  const reasons = new Map<ListName, string>();
  const waiting = [...names];
  const readWaiting = async (): Promise<void> => {
    for (let name = waiting.shift(); name !== undefined; name = waiting.shift()) {
      try {
        lists[name] = await readList(api, name);
      } catch (error) {
        // Without an answer from the server, each further list would only wait for its deadline.
        const isSilent =
          hasCode(error, 'peer-unreachable') && !(error instanceof AnswerTooLargeError);
        const skipped = isSilent ? waiting.splice(0) : [];
        for (const failed of [name, ...skipped]) reasons.set(failed, reasonOf(error));
      }
    }
  };
  await Promise.all(Array.from({ length: LISTS_AT_ONCE }, readWaiting));
  const failures = new Map([...reasons].sort(([a], [b]) => a.localeCompare(b)));
  return { lists: lists as Partial<Lists>, failures };
}

async function readList(api: ApiClient, name: ListName): Promise<readonly KubeObject[]> {
  const { group, isSample, isOptional }: ListSource = LISTS[name];
  const path = `${group}/${name}`;
  try {
    if (!isSample) return await withSmallPages(api).list(path);
    return (await api.get<{ items: KubeObject[] | null }>(`${path}?limit=1`)).items ?? [];
  } catch (error) {
    if (isOptional && isRefusal(error, 'NotFound')) return [];
    throw error;
  }
}

/**
 * Returns a client for reading one list. The client shrinks the pages until they fit into kubectl's
 * answer, and drops the bulky fields of each page before it reads the next page.
 */
function withSmallPages(api: ApiClient): ApiClient {
  let limit = PAGE_ITEMS;
  return createApiClient(async <T>(request: ApiRequest) => {
    for (;;) {
      try {
        const query = { ...request.query, limit: String(limit) };
        const answer = await api.send<{ items: KubeObject[] | null }>({ ...request, query });
        const items = answer.body.items?.map((item) => withoutBulk(item, request.path));
        return { ...answer, body: { ...answer.body, items } as T };
      } catch (error) {
        if (!(error instanceof AnswerTooLargeError) || limit === 1) throw error;
        limit = Math.ceil(limit / PAGE_DIVISOR);
      }
    }
  });
}

/** No check reads these fields, and they can take most of the memory of a small replica. */
function withoutBulk(item: KubeObject, path: string): object {
  if (path.endsWith('/configmaps')) return { metadata: item.metadata };
  if (!path.endsWith('/pods')) return item;
  const { managedFields: _, ...metadata } = item.metadata;
  return { ...item, metadata };
}

/** The reason names no list, so that the notes that share a cause are printed together. */
function reasonOf(error: unknown): string {
  if (isRefusal(error, 'Forbidden')) return 'you may not list the objects';
  const problem = error instanceof KubectlError ? `kubectl: ${error.problem}` : messageOf(error);
  return `the objects could not be read (${problem})`;
}
