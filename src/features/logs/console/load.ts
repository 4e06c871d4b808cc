/**
 * Requests the three parts of a timeline: lines, Events and decisions. Each may fail on its own.
 */

import { hasCode, messageOf } from '../../../console/api/errors.ts';
import { jsonLines } from '../../../console/api/lines.ts';
import { request, send } from '../../../console/api/request.ts';
import type { JournalEntry } from '../../../contracts/diagnostics.ts';
import type { SearchQuery, SearchRecord } from '../protocol/search.ts';
import {
  type Event,
  LINES_MAX,
  patternOf,
  type Question,
  type Timeline,
  timelineOf,
} from './rows.ts';

/** Never rejects: a request that fails is described in the result's `lacks`. */
export async function loadTimeline(question: Question, signal: AbortSignal): Promise<Timeline> {
  const { namespace, sinceTime, untilTime } = question;
  const failures: string[] = [];
  const without = (what: string) => (error: unknown) => {
    const hint = hasCode(error, 404) && what === 'Decisions' ? ' (is it release 0.4.0?)' : '';
    failures.push(`${what} are missing: ${messageOf(error)}${hint}`);
    return undefined;
  };
  const records: SearchRecord[] = [];
  const [, events, journal] = await Promise.all([
    search(question, records, signal).catch(without('Lines')),
    request<{ items: Event[] }>(`/api/v1/namespaces/${encodeURIComponent(namespace)}/events`, {
      query: { resourceVersion: '0' },
      signal,
    }).catch(without('Events')),
    request<{ entries: JournalEntry[] }>('/skein/v1/journal', {
      query: { namespace, sinceTime, untilTime },
      signal,
    }).catch(without('Decisions')),
  ]);
  const answers = { records, events: events?.items ?? [], decisions: journal?.entries ?? [] };
  const { rows, lacks } = timelineOf(question, answers);
  return { rows, lacks: [...failures.sort().reverse(), ...lacks] };
}

/** Appends to `records`, so that the caller keeps the records that arrived before a failure. */
async function search(question: Question, records: SearchRecord[], signal: AbortSignal) {
  const { subject, search: text, ...scope } = question;
  const query: SearchQuery = {
    ...scope,
    ...subject,
    ...(text !== '' && { grep: patternOf(text), ignoreCase: 'true' }),
    tailLines: String(LINES_MAX + 1),
  };
  const response = await send('/skein/v1/logs', { accept: '*/*', query, signal });
  for await (const record of jsonLines<SearchRecord>(response)) records.push(record);
  if (records.at(-1)?.type !== 'end') throw new Error('the answer broke off');
}
