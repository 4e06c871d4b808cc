/** A whole pod agent on the in-memory runtime, with query helpers. */

import type { Test } from 'tap';
import type { Pod } from '../../../../../agents/common/kinds.ts';
import { abortableWait } from '../../../../../src/lib/async.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { createLogger } from '../../../../../src/lib/logger.ts';
import { MemoryRuntime } from '../memory-runtime.ts';
import { TestNode, type TestNodeOptions } from './cluster.ts';
import { shell } from './streams.ts';
import { memoryMounter } from './volumes.ts';

export type World = { readonly node: TestNode; readonly runtime: MemoryRuntime };

export async function world(t: Test, options: Partial<TestNodeOptions> = {}): Promise<World> {
  const runtime = new MemoryRuntime(systemClock);
  runtime.addImage('busybox:1');
  const node = await TestNode.start({
    runtime,
    mounter: memoryMounter,
    ...(process.env['DEBUG_LOG'] ? { logger: createLogger('debug') } : {}),
    ...options,
    agent: { restartBackoff: { initialMs: 50, maxMs: 200 }, ...options.agent },
  });
  t.teardown(() => node.stop());
  return { node, runtime };
}

/** Returns a function that makes the agent that starts next fail, through its watch of `runtime`. */
export function prepareCrash(runtime: MemoryRuntime): () => void {
  const watch = runtime.watch.bind(runtime);
  const crash = Promise.withResolvers<void>();
  runtime.watch = async (label, listener, signal) => {
    runtime.watch = watch;
    void watch(label, listener, signal);
    await abortableWait(crash.promise, signal);
  };
  return () => crash.reject(new Error('a bug'));
}

export const sleeper = shell('trap "exit 0" TERM; sleep 10000');
export const remove = (node: TestNode, name: string) =>
  node.client.delete('Pod', { namespace: 'default', name });
export const isGone = (pod: Pod | undefined) => pod === undefined;
export const restarts = (pod: Pod | undefined) =>
  pod?.status?.containerStatuses?.[0]?.restartCount ?? 0;
export const containersOf = async ({ runtime }: World, pod: string) =>
  runtime.list(`io.kubernetes.pod.name=${pod}`, new AbortController().signal);
export const containerId = (pod: Pod | undefined) =>
  pod?.status?.containerStatuses?.[0]?.containerID?.split('://')[1] ?? '';
