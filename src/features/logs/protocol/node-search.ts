/** What a replica asks each node, and the node's answer: one JSON object a line. */

import * as v from 'valibot';
import { fixedTime } from '../../../../agents/node/pods/runtime/logs/log-entries.ts';
import { type Infer, listOf, matching } from '../../../lib/schema.ts';
import type { Selector } from '../../../resources/common/labels.ts';
import type { SearchKind } from './search.ts';

/** The time limit for a search. It also applies if the delay is caused by a slow client. */
export const SEARCH_MS_MAX = 600_000;
export const TAIL_LINES_MAX = 10_000;
export const SOURCES_MAX = 20_000;

/**
 * A line must meet all conditions. Times are in the form of `timeOf`. Both bounds are inclusive.
 */
export type Search = {
  readonly namespace: string;
  readonly workload?: { readonly kind: SearchKind; readonly name: string } | undefined;
  readonly selector?: Selector | undefined;
  /** Only pods with these names. */
  readonly pods?: readonly string[] | undefined;
  readonly podUid?: string | undefined;
  readonly container?: string | undefined;
  readonly restartCount?: number | undefined;
  readonly since?: string | undefined;
  readonly until?: string | undefined;
  readonly pattern?: { readonly text: string; readonly ignoreCase: boolean } | undefined;
  /** With 0 no log is read. */
  readonly tailLines?: number | undefined;
  /**
   * True for Skein's own searches. They have separate slots, so users' searches cannot block them.
   */
  readonly isOwn?: boolean;
};

/** A search as sent to a node, with the uid and creation time of the current Namespace. */
export type NodeSearch = Search & { readonly namespaceUid: string; readonly namespaceAt: string };

/** The form of `fixedTime`, within the ranges that a Date takes. */
export const TIME =
  /^\d{4}-(0[1-9]|1[0-2])-(?!00)([0-2]\d|3[01])T([01]\d|2[0-3])(:[0-5]\d){2}\.\d{9}Z$/;

const time = matching(TIME);
const name = matching(/^[\w.-]{1,253}$/);
const integer = v.pipe(v.number(), v.safeInteger());
const count = v.pipe(integer, v.minValue(0));

/**
 * The schema of all records other than log lines. The `sources` records and one `listed` come
 * before the lines, and `end` comes after them.
 */
export const NODE_RECORD = v.variant('type', [
  v.object({
    type: v.literal('sources'),
    sources: listOf(
      v.object({
        pod: name,
        podUid: name,
        container: name,
        restartCount: count,
        startedAt: time,
        ended: v.optional(v.object({ at: time, exitCode: integer })),
      }),
      1_000,
    ),
  }),
  v.object({ type: v.literal('listed'), selected: count }),
  v.object({ type: v.literal('end'), isKeeping: v.boolean(), keptSince: v.optional(time) }),
]);

export type NodeRecord = Infer<typeof NODE_RECORD>;

/** Formats a time like the times of log lines: with a fixed width, so that they compare as text. */
export const timeOf = (ms: number): string => fixedTime(new Date(ms).toISOString());
