/** Prepares the pod network and the runtime for a sandbox that the runtime connects itself. */

import { type CallContext, withTimeout } from '../common/deadlines.ts';
import type { ContainerRuntime, PodNetwork } from '../ports.ts';

/**
 * Dispose of the result once the sandbox is attached, or has failed. Undefined for a runtime that
 * leaves the CNI plugins to the node.
 */
export async function expectRuntimeAttachment(
  { runtime, network }: { readonly runtime: ContainerRuntime; readonly network: PodNetwork },
  call: CallContext,
): Promise<Disposable | undefined> {
  if (runtime.useNetwork === undefined) return undefined;
  return withTimeout('attach', call, async (signal) => {
    const expected = await network.expect?.(signal);
    try {
      if (expected) await runtime.useNetwork?.(expected.network, signal);
      signal.throwIfAborted();
      return expected;
    } catch (error) {
      expected?.[Symbol.dispose]();
      throw error;
    }
  });
}
