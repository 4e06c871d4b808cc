/** Feeds a hollow worker's copy without the shared objects, which a thousand copies would each hold. */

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
 * Keeps the checksums of what it drops, so that a new session sends only differences, as to a real
 * worker. `keys` holds each key's text once for all workers of a process.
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
