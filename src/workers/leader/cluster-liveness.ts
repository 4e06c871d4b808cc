/** The presences of all nodes: those of the replicas, and while this node leads those of the workers. */

import type { NodeLiveness, Presence } from '../../../agents/cluster/index.ts';
import type { Consensus } from '../../consensus/types.ts';
import { refusalOfNode, VERDICTS_PREFIX } from '../../membership/integrity/verdicts.ts';
import type { StoreReader } from '../../store/types.ts';
import { WorkerWatch, type WorkerWatchComponents } from './worker-watch.ts';

export type ClusterLivenessComponents = Omit<WorkerWatchComponents, 'onChange'> & {
  readonly consensus: Pick<Consensus, 'onLeadership'>;
};

/** Runs from its creation until `stop`. */
export class ClusterLiveness implements NodeLiveness {
  readonly #replicas: NodeLiveness;
  readonly #store: StoreReader;
  readonly #verdicts: ReturnType<StoreReader['watch']>;
  readonly #listeners = new Set<() => void>();
  readonly #unfollow: () => void;
  #workers: WorkerWatch | undefined;

  constructor(components: ClusterLivenessComponents) {
    this.#replicas = components.replicas;
    const onChange = () => {
      for (const listener of this.#listeners) listener();
    };
    this.#store = components.store;
    this.#verdicts = components.store.watch(VERDICTS_PREFIX, undefined, onChange);
    this.#unfollow = components.consensus.onLeadership(({ kind }) => {
      this.#workers?.stop();
      this.#workers = kind === 'gained' ? new WorkerWatch({ ...components, onChange }) : undefined;
    });
  }

  presenceOf(node: string): Presence | undefined {
    const presence = this.#replicas.presenceOf(node);
    const cause = presence?.kind === 'lost' && refusalOfNode(this.#store, node);
    return cause ? { kind: 'lost', cause } : (presence ?? this.#workers?.presenceOf(node));
  }

  onChange(listener: () => void): () => void {
    const unfollow = this.#replicas.onChange(listener);
    this.#listeners.add(listener);
    return () => {
      unfollow();
      this.#listeners.delete(listener);
    };
  }

  stop(): void {
    this.#unfollow();
    if (this.#verdicts.kind === 'watching') this.#verdicts.watch.close();
    this.#workers?.stop();
  }
}
