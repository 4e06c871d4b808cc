/**
 * Limits the number of faults that one namespace has on this node. Each fault costs a watchdog
 * process, and may take one of the node's few slots for network faults.
 */

import type { InjectionSpec } from '../kinds/injection.ts';

/**
 * Three quarters of the node's 16 slots for network faults, so that other namespaces still get
 * some.
 */
const FAULTS_MAX = 12;

/** `uid` is that of the Injection. */
type Claimant = Pick<InjectionSpec, 'faultKind' | 'experiment'> & { readonly uid: string };

export class FaultQuota {
  /** The namespace of each counted fault, by the uid of its Injection. */
  readonly #held = new Map<string, string>();

  /** Counts the fault, or returns an error message if its namespace is at the limit. Idempotent. */
  take(claimant: Claimant): string | undefined {
    const namespace = limitedNamespaceOf(claimant);
    const own = [...this.#held.values()].filter((one) => one === namespace);
    if (own.length >= FAULTS_MAX && !this.#held.has(claimant.uid)) {
      return `namespace ${namespace} already has ${FAULTS_MAX} faults on this node, which is its limit: end one of its experiments`;
    }
    this.hold(claimant);
    return undefined;
  }

  /** Counts a fault without checking the limit, for a fault that already has its lease. */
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
