/**
 * Returns memory to the kernel. V8 collects only when memory is requested, and the allocator frees
 * pages only on request: an idle process would keep the garbage of its start, or of a busy time,
 * for ever. Each thread has a heap of its own; the allocator is shared.
 */

import { constants, PerformanceObserver } from 'node:perf_hooks';
import { promisify } from 'node:util';
import { sleep, withDeadline } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { messageOf } from '../lib/errors.ts';
import { koffi } from '../lib/linux/ffi.ts';
import type { Logger } from '../lib/logger.ts';

export type ReleaseComponents = { readonly clock: Clock; readonly log: Logger };

/** `v8::Isolate::GetCurrent` and `MemoryPressureNotification`, as Node exports them to addons. */
const GET_ISOLATE = 'void *_ZN2v87Isolate10GetCurrentEv()';
const NOTIFY =
  'void _ZN2v87Isolate26MemoryPressureNotificationENS_19MemoryPressureLevelE(void *, int)';
/** `kModerate` starts a compacting collection that marks in steps; `gc()` would stall the loop. */
const MODERATE = 1;
/**
 * One release runs several collections, because each compacts only the pages that the previous
 * collection left sparse.
 */
const COLLECTIONS = 4;
const COLLECTION_MS_MAX = 120_000;
/** The pause after a collection, during which V8's background threads free pages and buffers. */
const SWEEP_MS = 300;

/**
 * Shrinks the heap of the calling thread and trims the allocator, without blocking the event loop.
 * Never rejects.
 */
export async function releaseMemory({ clock, log }: ReleaseComponents): Promise<void> {
  const beforeMib = residentMib();
  try {
    const self = koffi.load(null);
    const isolate: unknown = self.func(GET_ISOLATE)();
    // Call asynchronously, from another thread: V8 then posts a task. Called from this thread, V8
    // would collect at once, on koffi's own stack.
    const notify = promisify(self.func(NOTIFY).async);
    for (let done = 0; done < COLLECTIONS; done++) {
      await collect(() => notify(isolate, MODERATE), clock);
      await sleep(SWEEP_MS, clock);
    }
    await promisify(self.func('int malloc_trim(size_t pad)').async)(0);
    log.debug({ beforeMib, afterMib: residentMib() }, 'memory was released');
  } catch (error) {
    // The functions may be missing in another C library or V8. The node still works then, and only
    // uses more memory.
    log.debug({ error: messageOf(error) }, 'memory could not be released');
  }
}

/** Resident memory of the process. */
export function residentMib(): number {
  return Math.round(process.memoryUsage.rss() / 2 ** 20);
}

/**
 * Resolves at the end of the next full collection. That takes seconds for a large heap on a slow
 * machine; until then V8 ignores further requests, and the allocator has nothing to return.
 */
async function collect(request: () => Promise<unknown>, clock: Clock): Promise<void> {
  const ended = Promise.withResolvers<void>();
  const observer = new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { kind } = (entry as unknown as { detail: { kind: number } }).detail;
      if (kind === constants.NODE_PERFORMANCE_GC_MAJOR) ended.resolve();
    }
  });
  observer.observe({ entryTypes: ['gc'] });
  const limit = { what: 'a collection', clock, deadlineMs: COLLECTION_MS_MAX };
  await withDeadline(() => Promise.all([request(), ended.promise]), limit).finally(() =>
    observer.disconnect(),
  );
}
