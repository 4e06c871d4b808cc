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
  /** Of HTTPRoutes and GRPCRoutes: one for each match. */
  readonly rules: readonly RankedRule[];
  /** Of the other kinds. */
  readonly targets: readonly Target[];
  /** Of TLSRoutes, for listeners that terminate: with the TLS of BackendTLSPolicies. */
  readonly terminatedTargets: readonly Target[];
};

/** Takes criteria below 65,536, the weightiest first. One character each makes ranks comparable. */
export const rankOf = (...criteria: number[]): Rank => String.fromCharCode(...criteria);
