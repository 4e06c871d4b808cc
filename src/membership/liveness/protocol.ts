/** The messages of liveness. The third, DOUBT, is defined by consensus, which sends it too. */

import * as v from 'valibot';
import type { Presence, ReportedReadiness } from '../../../agents/cluster/index.ts';
import { declareMessage, NO_BODY, UNCHECKED } from '../../actors/messages/message.ts';
import { NODE_PARTS, type Symptom } from '../../contracts/node-health.ts';

/** Asks a node's main thread for its Report. Read the answer with `parseReport`. */
export const LIVENESS_REPORT = declareMessage({
  method: 'liveness.report',
  senders: ['replica'],
  body: NO_BODY,
  answer: UNCHECKED,
  deadlineMs: 2000,
});

/** Asks an intermediary whether `peer` gives it a report. */
export const CONFIRM_SUSPECT = declareMessage({
  method: 'liveness.confirm',
  senders: ['replica'],
  body: v.object({ peer: v.string() }),
  answer: v.boolean(),
  deadlineMs: 2000,
});

export type Report =
  /**
   * `starting` leaves the Ready condition unchanged. Ready=False, however briefly, would take the
   * running pods out of their Services.
   */
  | { readonly kind: 'starting' }
  | {
      readonly kind: 'running';
      /** Becomes the Node's Ready condition. Default: ready. */
      readonly ready?: ReportedReadiness;
      /** The evidence for the judge; release 0.5.0 neither sends nor reads it. Default: none. */
      readonly symptoms?: readonly Symptom[];
    };

/**
 * Limits the texts of a report, because the reports of all workers of a replica must fit into one
 * frame.
 */
const TEXT_LENGTH_MAX = 512;
const DETAIL_LENGTH_MAX = 256;
const SYMPTOMS_MAX = 4;

/** Returns the report of a node with this readiness problem, or with none. */
export function reportOf(
  ready: ReportedReadiness | 'starting' | undefined,
  symptoms: readonly Symptom[] = [],
): Report {
  if (ready === 'starting') return { kind: 'starting' };
  return { kind: 'running', ...(ready && { ready }), ...(symptoms.length > 0 && { symptoms }) };
}

/** Returns the presence of a node whose report is current. */
export function presenceBy({ ready, symptoms }: Extract<Report, { kind: 'running' }>): Presence {
  return { kind: 'present', ready, ...(symptoms && { symptoms }) };
}

/** Parses a report from the network; undefined if it is malformed. */
export function parseReport(value: unknown): Report | undefined {
  const { kind, ready, symptoms } = (value ?? {}) as Record<string, unknown>;
  if (kind === 'starting') return { kind };
  if (kind !== 'running') return undefined;
  if (ready === undefined) return reportOf(undefined, parseSymptoms(symptoms));
  const { status, reason, message } = (ready ?? {}) as Record<string, unknown>;
  if (status !== 'True' && status !== 'False') return undefined;
  if (typeof reason !== 'string' || typeof message !== 'string') return undefined;
  const cut = (text: string) => text.slice(0, TEXT_LENGTH_MAX);
  return reportOf({ status, reason: cut(reason), message: cut(message) }, parseSymptoms(symptoms));
}

/** Leaves out what this release does not know, such as a part that a later release has added. */
function parseSymptoms(value: unknown): Symptom[] {
  const listed: readonly Partial<Symptom>[] = Array.isArray(value) ? value : [];
  return NODE_PARTS.flatMap((part): Symptom[] => {
    const { kind, detail } = listed.find((one) => one?.part === part) ?? {};
    if (typeof detail !== 'string') return [];
    return [
      {
        part,
        kind: kind === 'hung' ? kind : 'failing',
        detail: detail.slice(0, DETAIL_LENGTH_MAX),
      },
    ];
  }).slice(0, SYMPTOMS_MAX);
}
