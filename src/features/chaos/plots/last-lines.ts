/**
 * The last log lines of the containers that ended during a GameDay: the API path that serves them,
 * and the text that is shown around them.
 */

import type { EndedReport, Quote } from '../../../contracts/last-lines.ts';
import type { GameDay, GameDayStatus } from '../kinds/game-day.ts';
import { formatOffset } from './game-day.ts';

/** The path of the API that answers with an EndedReport; undefined before the start. */
export function endedPath({ metadata, status }: GameDay): string | undefined {
  if (status === undefined) return undefined;
  const { startTime: sinceTime, completionTime: untilTime } = status;
  const query = { namespace: metadata.namespace ?? '', sinceTime, ...(untilTime && { untilTime }) };
  return `/skein/v1/why/ended?${new URLSearchParams(query)}`;
}

/** For example `0:12 web-0: container app ended on node1 with exit code 137`. */
export function headingOf(quote: Quote, { startTime }: GameDayStatus): string {
  const { endedAt, pod, container, node, exitCode, lines } = quote;
  const offset = formatOffset(Date.parse(endedAt) - Date.parse(startTime));
  const silence = lines.length === 0 ? ', and wrote nothing' : '';
  return `${offset} ${pod}: container ${container} ended on ${node} with exit code ${exitCode}${silence}`;
}

/**
 * Sentences about what is missing from the quotes: omitted containers, and nodes that did not
 * answer.
 */
export function caveatsOf({ omitted, unasked }: EndedReport): string[] {
  return [
    ...(omitted > 0 ? [`${omitted} more ended, and are not quoted.`] : []),
    ...(unasked.length > 0 ? [`No answer came from ${unasked.join(', ')}.`] : []),
  ];
}
