/** Reads the lists that the checks need. */

import { type ApiClient, isRefusal } from '../../../../cli/api/client.ts';
import { KubectlError } from '../../../../cli/api/kubectl.ts';
import { hasCode, messageOf } from '../../../../lib/errors.ts';
import type { KubeObject } from '../../../../resources/types.ts';
import { LISTS, type ListName, type ListSource, type Lists } from './cluster.ts';
import type { Readings } from './report.ts';

/** Each request runs kubectl, perhaps on a small machine that also runs a node. */
const LISTS_AT_ONCE = 3;
const PAGE_ITEMS = 500;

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
        const skipped = hasCode(error, 'peer-unreachable') ? waiting.splice(0) : [];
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
    if (!isSample) return await api.list(path, { limit: String(PAGE_ITEMS) });
    return (await api.get<{ items: KubeObject[] | null }>(`${path}?limit=1`)).items ?? [];
  } catch (error) {
    if (isOptional && isRefusal(error, 'NotFound')) return [];
    throw error;
  }
}

/** The reason names no list, so that the notes that share a cause are printed together. */
function reasonOf(error: unknown): string {
  if (isRefusal(error, 'Forbidden')) return 'you may not list the objects';
  const problem = error instanceof KubectlError ? `kubectl: ${error.problem}` : messageOf(error);
  return `the objects could not be read (${problem})`;
}
