/** The time in which a pool address moves after its owner falls silent, as in a power cut. */

import { familyOf } from '../../../src/lib/ip.ts';
import { HOSTS, POOL_ADDRESSES, TestLink } from '../../../test/agents/node/announcer/test-link.ts';
import { limitRow } from '../common/limits.ts';
import type { NetworkBenchPart } from './part.ts';

const ROUNDS = 9;

/** Measures until a client's neighbour cache has the new owner's MAC; polls it every 50 ms. */
export const benchAddressMove: NetworkBenchPart = async ({ quick }) => {
  const link = new TestLink();
  const samples = new Map<string, number[]>(POOL_ADDRESSES.map((address) => [address, []]));
  try {
    await link.start();
    for (const host of HOSTS) await link.sync(host, POOL_ADDRESSES);
    for (let round = 0; round < (quick ? 1 : ROUNDS); round++) {
      await link.untilOwner('a');
      await link.remember('a');
      const cutAt = performance.now();
      await link.port('a', 'nomaster');
      await Promise.all(
        [...samples].map(async ([address, times]) => {
          await link.untilMoved(address, 'a');
          times.push(Math.round(performance.now() - cutAt));
        }),
      );
      await link.port('a', 'master hub up');
    }
  } finally {
    await link.end();
  }
  return [...samples].map(([address, times]) =>
    limitRow(`an ${familyOf(address)} pool address moves from a dead host`, times, {
      worstMs: 2000,
    }),
  );
};
