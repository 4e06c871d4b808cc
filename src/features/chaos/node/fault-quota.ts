/** Bounds the faults of one namespace on this node: each costs a watchdog, and may take a network slot. */

import type { InjectionSpec } from '../kinds/injection.ts';

/** Three quarters of the node's network slots. */
const FAULTS_MAX = 12;

/** `uid` is that of the Injection. */
type Claimant = Pick<InjectionSpec, 'faultKind' | 'experiment'> & { readonly uid: string };

export class FaultQuota {
  /** The namespace, by the uid of the Injection. */
  readonly #held = new Map<string, string>();

  /** Counts the fault, or returns why its namespace may have no more. Idempotent. */
  take(claimant: Claimant): string | undefined {
    const namespace = limitedNamespaceOf(claimant);
    const own = [...this.#held.values()].filter((one) => one === namespace);
    if (own.length >= FAULTS_MAX && !this.#held.has(claimant.uid)) {
      return `namespace ${namespace} already has ${FAULTS_MAX} faults on this node, which is its limit: end one of its experiments`;
    }
    this.hold(claimant);
    return undefined;
  }

  /** Counts a fault that has its lease already, and so cannot be refused. */
  hold(claimant: Claimant): void {
    const namespace = limitedNamespaceOf(claimant);
    if (namespace !== undefined) this.#held.set(claimant.uid, namespace);
  }

  free(uid: string): void {
    this.#held.delete(uid);
  }
}

/** Probes have their own limit, and a NodeChaos has no namespace. */
function limitedNamespaceOf({ faultKind, experiment }: Claimant): string | undefined {
  return faultKind === 'Probe' ? undefined : experiment.namespace;
}
