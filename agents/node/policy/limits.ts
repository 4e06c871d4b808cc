/** Limits on the memory that the policies of one namespace take on a node. Both fail closed. */

import type { Policy } from './policy.ts';

export type PolicyLimits = {
  readonly policiesMax: number;
  /** The limit on the total size of all specs, as JSON. */
  readonly specBytesMax: number;
  /**
   * The limit on selected pods, summed over the distinct sets that the namespace's local pods use.
   */
  readonly membersMax: number;
};

/** A member takes about 500 bytes of heap. */
export const POLICY_LIMITS: PolicyLimits = {
  policiesMax: 5000,
  specBytesMax: 2 * 2 ** 20,
  membersMax: 200_000,
};

/**
 * The policy that replaces those of a namespace that has too many. It isolates all pods, because
 * the real policies' selectors are not kept.
 */
export function denyAll(namespace: string): Policy {
  return { key: `${namespace}/`, namespace, pods: [], rules: { ingress: [], egress: [] } };
}

/** The event's message beyond `policiesMax` or `specBytesMax`. */
export const tooManyPolicies = ({ policiesMax, specBytesMax }: PolicyLimits): string =>
  `The namespace has more than ${policiesMax} NetworkPolicies, or their specs exceed ${specBytesMax} bytes: new connections to and from all its pods are denied. Delete or shorten policies.`;

/** The event's message beyond `membersMax`. */
export const tooManyMembers = ({ membersMax }: PolicyLimits): string =>
  `The peer selectors and named ports of the namespace's NetworkPolicies select more than ${membersMax} pods in sum: on this node the largest, one of them in this policy, match no pod. Use fewer different selectors, or narrower ones.`;
