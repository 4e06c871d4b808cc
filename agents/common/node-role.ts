/** The role of a node, as its Node's label shows it. */

import type { Node } from './kinds.ts';
import { PORTS_ANNOTATION, selectionOf } from './load-balancers.ts';
import { PROXY_ANNOTATION } from './routing/ingress-services.ts';
import { isUndialable } from './undialable.ts';
import { volumeSpaceOf } from './volume-space.ts';

/** NodeRestriction keeps a node from changing labels of this prefix, so pods can rely on it. */
export const ROLE_LABEL = 'node-restriction.kubernetes.io/skein-role';

export type NodeRole = 'replica' | 'worker' | 'untrusted-worker';

/** False for a Node that has no label yet. */
export function isWorker({ metadata }: Pick<Node, 'metadata'>): boolean {
  const role = metadata.labels?.[ROLE_LABEL];
  return role === 'worker' || role === 'untrusted-worker';
}

/** True for a worker that joined with a token of `--role worker`. */
export function isUntrusted({ metadata }: Pick<Node, 'metadata'>): boolean {
  return metadata.labels?.[ROLE_LABEL] === 'untrusted-worker';
}

/** Why a worker serves neither Ingresses nor load balancers, as a clause; undefined for any other node. */
export function whyNotServing({ metadata }: Pick<Node, 'metadata'>): string | undefined {
  const { name, labels = {}, annotations = {} } = metadata;
  if (labels[ROLE_LABEL] === 'untrusted-worker') return `${name} is an untrusted worker`;
  const hasReport = PROXY_ANNOTATION in annotations || PORTS_ANNOTATION in annotations;
  if (labels[ROLE_LABEL] !== 'worker' || hasReport) return undefined;
  return `the worker ${name} needs release 0.5.0, feature level 5 and --load-balancer on`;
}

/**
 * True for a worker behind NAT or on a metered link, unless a label selects it for load balancers.
 * Clients may be unable to reach such a worker, or the traffic costs money, so it serves only what
 * no other node can.
 */
export function isLastResort(node: Pick<Node, 'metadata'>): boolean {
  if (!isWorker(node) || selectionOf(node) === 'true') return false;
  return isUndialable(node) || volumeSpaceOf(node)?.metered === true;
}
