/** Lists the objects of the Gateway API, and checks their references to other namespaces. */

import { keyOf } from '../../../../src/client/keys.ts';
import type { Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Referent } from '../ownership/consent.ts';
import type { Owners } from '../ownership/owners.ts';
import type { RoutingView, StatusUpdate, Warning } from '../translation.ts';
import { Problem, type Stored } from './conditions.ts';
import { GATEWAY_KINDS, type GatewayKind } from './kinds.ts';

/** The object that holds a reference. */
export type Referrer = { readonly kind: GatewayKind; readonly namespace: string };

/** The input of one translation, and the statuses and warnings that it has produced so far. */
export class Objects {
  readonly view: RoutingView;
  readonly owners: Owners;
  readonly statuses: StatusUpdate[] = [];
  readonly warnings: Warning[] = [];

  constructor(view: RoutingView, owners: Owners) {
    this.view = view;
    this.owners = owners;
  }

  /** The objects of these kinds in the order of precedence: the oldest first, then by name. */
  *oldestFirst<K extends GatewayKind>(...kinds: K[]): Steps<{ kind: K; object: Stored }[]> {
    const found: { kind: K; object: Stored; order: string }[] = [];
    for (const kind of kinds) {
      for (const object of this.view.list(GATEWAY_KINDS[kind])) {
        const order = `${object.metadata.creationTimestamp} ${keyOf(object)} ${kind}`;
        found.push({ kind, object, order });
        yield;
      }
    }
    return found.sort((a, b) => (a.order < b.order ? -1 : 1));
  }

  setStatus(kind: GatewayKind, object: Stored, status: object | undefined): void {
    if (status !== undefined) this.statuses.push({ kind: GATEWAY_KINDS[kind], object, status });
  }

  warn(object: Stored, { reason, message }: Problem): void {
    this.warnings.push({ object, reason, message });
  }

  /**
   * Checks that a reference to an object of the core group is permitted. The result never reveals
   * whether that object exists.
   */
  whyNotPermitted(from: Referrer, to: Referent): Problem | undefined {
    if (from.namespace === to.namespace || this.owners.consent.isGranted(from, to))
      return undefined;
    return new Problem(
      'RefNotPermitted',
      `${to.kind} ${to.namespace}/${to.name} is in another namespace. Create a ReferenceGrant there, from kind ${from.kind} in namespace ${from.namespace}.`,
    );
  }
}
