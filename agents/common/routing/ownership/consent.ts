/** Tells whether a namespace has consented to a use of its objects by another. */

import { keyOf } from '../../../../src/client/keys.ts';
import { howToShare, sharesWith } from '../../../../src/resources/networking/share-with.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { RoutingView } from '../translation.ts';

/** The objects of one kind in a namespace. */
export type Referrer = { readonly kind: string; readonly namespace: string };
export type Referent = Referrer & { readonly name: string };

/** True if a ReferenceGrant permits the reference. */
export type Grants = (from: Referrer, to: Referent) => boolean;

export class Consent {
  /**
   * Checks ReferenceGrants only. They are the only consent that counts for Gateway API references.
   */
  readonly isGranted: Grants;
  readonly #view: RoutingView;

  constructor(view: RoutingView, isGranted: Grants) {
    this.#view = view;
    this.isGranted = isGranted;
  }

  /** True if the annotation of `target` or of its Namespace, or a grant, lets `user` use it. */
  isGiven(user: KubeObject, target: KubeObject): boolean {
    const [from, to] = [referentOf(user), referentOf(target)];
    return (
      from.namespace === to.namespace ||
      sharesWith(target, from.namespace) ||
      this.isGranted(from, to) ||
      sharesWith(this.#view.get('Namespace', { name: to.namespace }), from.namespace)
    );
  }

  /** Why consent is not given, as a sentence with the remedy; undefined if it is. */
  whyNotGiven(user: KubeObject, target: KubeObject): string | undefined {
    if (this.isGiven(user, target)) return undefined;
    const { namespace } = referentOf(user);
    return `${target.kind} ${keyOf(target)} is not shared with the namespace ${namespace}. To consent: ${howToShare(target, namespace)}`;
  }
}

function referentOf({ kind = '', metadata: { namespace = '', name } }: KubeObject): Referent {
  return { kind, namespace, name };
}
