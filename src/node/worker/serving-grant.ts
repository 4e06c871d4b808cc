/** Tells a worker when it may serve Ingresses and load balancer addresses. */

import { abortableWait } from '../../lib/async.ts';
import { resourcePrefixOf } from '../../store/keys.ts';
import type { StoreReader } from '../../store/types.ts';
import { SERVING_GRANT } from '../../workers/followed.ts';

/** Resolves once the copy has the serving view; never on an untrusted worker. Rejects with aborted. */
export async function untilServingGranted(copy: StoreReader, signal: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const check = (): void => {
    if (copy.get(SERVING_GRANT) !== undefined) resolve();
  };
  const started = copy.watch(resourcePrefixOf(SERVING_GRANT), undefined, check);
  check();
  try {
    await abortableWait(promise, signal);
  } finally {
    if (started.kind === 'watching') started.watch.close();
  }
}
