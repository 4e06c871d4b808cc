/**
 * Starts the test of packet sizes on a worker whose copy of the cluster's state is outdated. With a
 * wrong MTU every session hangs at its first large batch, which looks like a cluster without a
 * leader. The test names the real cause.
 */

import type { Evidence } from '../../contracts/node-health.ts';
import { PacketSizeTest, type PacketSizeTestComponents } from '../../mesh/packet-size-test.ts';

export type WorkerPacketSizesComponents = PacketSizeTestComponents & {
  readonly evidence: Pick<Evidence, 'symptoms' | 'onChange'>;
};

/** Watches until the returned function is called. */
export function testPacketSizesIfOutdated(components: WorkerPacketSizesComponents): () => void {
  const { evidence } = components;
  const test = new PacketSizeTest(components);
  const unsubscribe = evidence.onChange(() => {
    if (evidence.symptoms().some(({ part }) => part === 'cluster-state')) test.suspect();
  });
  return () => {
    unsubscribe();
    test.stop();
  };
}
