/** The requests of liveness. The third, DOUBT_METHOD, is defined by consensus, which sends it too. */

import type { ReportedReadiness } from '../../../agents/cluster/index.ts';
import type { PeerId } from '../../mesh/types.ts';

/** Asks a node's main thread for its Report. */
export const REPORT_METHOD = 'liveness.report';
/** Asks an intermediary whether the peer of a ConfirmRequest gives it a report; answered with a boolean. */
export const CONFIRM_METHOD = 'liveness.confirm';

export type Report =
  /**
   * `starting` leaves the Ready condition unchanged. Ready=False, however briefly, would take the
   * running pods out of their Services.
   */
  | { readonly kind: 'starting' }
  /** `ready` becomes the Node's Ready condition. Default: ready. */
  | { readonly kind: 'running'; readonly ready?: ReportedReadiness };

export type ConfirmRequest = { readonly peer: PeerId };

/**
 * Limits `reason` and `message`, because the reports of all workers of a replica must fit into one
 * frame.
 */
const TEXT_LENGTH_MAX = 512;

/** Returns the report of a node with this readiness problem, or with none. */
export function reportOf(ready: ReportedReadiness | 'starting' | undefined): Report {
  return ready === 'starting' ? { kind: 'starting' } : { kind: 'running', ...(ready && { ready }) };
}

/** Parses a report from the network; undefined if it is malformed. */
export function parseReport(value: unknown): Report | undefined {
  const { kind, ready } = (value ?? {}) as { kind?: unknown; ready?: unknown };
  if (kind === 'starting') return { kind };
  if (kind !== 'running') return undefined;
  if (ready === undefined) return { kind };
  const { status, reason, message } = (ready ?? {}) as Record<string, unknown>;
  if (status !== 'True' && status !== 'False') return undefined;
  if (typeof reason !== 'string' || typeof message !== 'string') return undefined;
  const cut = (text: string) => text.slice(0, TEXT_LENGTH_MAX);
  return { kind, ready: { status, reason: cut(reason), message: cut(message) } };
}
