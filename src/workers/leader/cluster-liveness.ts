/** The presences of all nodes: those of the replicas, and while this node leads those of the workers. */

import type { NodeLiveness, Presence } from '../../../agents/cluster/index.ts';
import type { Consensus } from '../../consensus/types.ts';
import { WorkerWatch, type WorkerWatchComponents } from './worker-watch.ts';

export type ClusterLivenessComponents = Omit<WorkerWatchComponents, 'onChange'> & {
  readonly consensus: Pick<Consensus, 'onLeadership'>;
};

/** Runs from its creation until `stop`. */
export class ClusterLiveness implements NodeLiveness {
  readonly #replicas: NodeLiveness;
  readonly #listeners = new Set<() => void>();
  readonly #unfollow: () => void;
  #workers: WorkerWatch | undefined;

  constructor(components: ClusterLivenessComponents) {
    this.#replicas = components.replicas;
    const onChange = () => {
      for (const listener of this.#listeners) listener();
    };
    this.#unfollow = components.consensus.onLeadership(({ kind }) => {
      this.#workers?.stop();
      this.#workers = kind === 'gained' ? new WorkerWatch({ ...components, onChange }) : undefined;
    });
  }

  presenceOf(node: string): Presence | undefined {
    return this.#replicas.presenceOf(node) ?? this.#workers?.presenceOf(node);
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
    this.#workers?.stop();
  }
}
