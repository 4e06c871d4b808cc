/** A route as listeners hold it: its references resolved, its rules in the model's terms. */

import type { Rule, Target } from '../model.ts';

export const ROUTE_KINDS = ['HTTPRoute', 'GRPCRoute', 'TLSRoute', 'TCPRoute', 'UDPRoute'] as const;
export type RouteKind = (typeof ROUTE_KINDS)[number];

/** The precedence of a match, from `rankOf`. The greater one wins. */
export type Rank = string;
export type RankedRule = { readonly rule: Rule; readonly rank: Rank };

export type Route = {
  readonly kind: RouteKind;
  /** As `Rule.source`. */
  readonly source: string;
  /** For HTTPRoutes and GRPCRoutes: one rule for each match. */
  readonly rules: readonly RankedRule[];
  /** For TLSRoutes, TCPRoutes and UDPRoutes. */
  readonly targets: readonly Target[];
  /**
   * For TLSRoutes at listeners that terminate TLS: the targets with their BackendTLSPolicies
   * applied.
   */
  readonly terminatedTargets: readonly Target[];
};

/**
 * Builds a Rank from criteria below 65,536, the most significant first. Each criterion becomes one
 * character, so ranks compare as strings.
 */
export const rankOf = (...criteria: number[]): Rank => String.fromCharCode(...criteria);
