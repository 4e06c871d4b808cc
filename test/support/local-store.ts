import { asIndex, asTerm } from '../../raft/types.ts';
import type { Consensus } from '../../src/consensus/types.ts';
import { type Clock, systemClock } from '../../src/lib/clock.ts';
import { createReplicatedStore } from '../../src/store/replicated-store.ts';
import { StoreState, type StoreStateOptions } from '../../src/store/state.ts';
import type { Store } from '../../src/store/types.ts';

type LocalStoreOptions = StoreStateOptions & {
  /** Clock for deadlines. Default: the system clock. */
  readonly clock?: Clock;
};

/**
 * A store without a cluster: the same state machine, commands and writer, with a counter instead of
 * a log. For benchmarks and tests. A transaction is applied before `transact` returns its promise.
 */
export function createLocalStore(options: LocalStoreOptions = {}): Store {
  const state = new StoreState(options);
  const { clock = systemClock } = options;
  return createReplicatedStore({ state, consensus: applyAtOnce(state), clock });
}

/** Consensus with a single member, without durability. */
export function applyAtOnce(state: StoreState): Pick<Consensus, 'propose' | 'readBarrier'> {
  return {
    propose(data) {
      const index = asIndex(state.appliedIndex + 1);
      const [result] = state.apply([{ index, term: asTerm(1), data }]);
      return Promise.resolve({ kind: 'applied', index, result });
    },
    readBarrier: () => Promise.resolve(),
  };
}
