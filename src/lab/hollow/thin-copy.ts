/**
 * Filters the objects that go into a hollow worker's local copy of the store. It drops objects that
 * every worker receives but a hollow worker never reads, such as Services. Otherwise each of a
 * thousand copies would hold them.
 */

import { crc32c } from '../../lib/crc32c.ts';
import { workerKey } from '../../membership/worker-records.ts';
import type { Key, Operation } from '../../store/types.ts';
import { keyOf, prefixOf } from '../../workers/followed.ts';
import type { FedCopy } from '../../workers/worker/copy.ts';
import { HOLLOW_PREFIX } from './protocol.ts';

const UNREAD = [
  keyOf('Node', HOLLOW_PREFIX),
  workerKey(HOLLOW_PREFIX),
  prefixOf('Service'),
  prefixOf('EndpointSlice'),
];

/**
 * Wraps `copy`, and keeps only the checksums of the dropped objects. With those, a replica sends
 * only the differences in a new session, as it does to a real worker. `keys` interns the key
 * strings, so that all workers of a process share them.
 */
export function thinCopy(copy: FedCopy, node: string, keys: Map<Key, Key>): FedCopy {
  const own = keyOf('Node', node);
  const dropped = new Map<Key, number>();
  const maybeDrop = (operation: Operation): boolean => {
    const { key } = operation;
    if (key === own || !UNREAD.some((prefix) => key.startsWith(prefix))) return false;
    if (operation.op !== 'put') {
      dropped.delete(key);
      return true;
    }
    if (!keys.has(key)) keys.set(key, key);
    dropped.set(keys.get(key) ?? key, crc32c(operation.value) | 0);
    return true;
  };
  return {
    mirror: (operations) => copy.mirror(operations.filter((one) => !maybeDrop(one))),
    view: (prefix) => ({
      *values() {
        yield* copy.view(prefix).values();
        for (const [key, checksum] of dropped) {
          if (key.startsWith(prefix)) yield { key, checksum: checksum >>> 0 };
        }
      },
    }),
  };
}
