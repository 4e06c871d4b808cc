/** Turns the records of a search into what `skein logs` prints. Pure. */

import { escapeAllButTabs, escapeControls, toJson } from '../../../cli/output.ts';
import type {
  LogGap,
  LogSource,
  SearchEnd,
  SearchQuery,
  SearchRecord,
} from '../protocol/search.ts';

export const EXIT = { complete: 0, unknown: 1, incomplete: 2 } as const;

/** A notice names at most this many nodes, and gives only the number of the others. */
const NAMED_NODES_MAX = 10;

export class AnswerText {
  readonly #query: SearchQuery;
  readonly #format: 'text' | 'json';
  readonly #sources = new Map<number, LogSource>();
  #hasLines = false;
  #end: SearchEnd | undefined;

  constructor(query: SearchQuery, format: 'text' | 'json') {
    this.#query = query;
    this.#format = format;
  }

  /** What the record adds to standard output. It is safe for a terminal. */
  take(record: SearchRecord): string {
    const isJson = this.#format === 'json';
    if (record.type === 'source') this.#sources.set(record.id, record);
    if (record.type === 'end') this.#end = record;
    if (record.type !== 'line') return isJson && record.type === 'end' ? `${toJson(record)}\n` : '';
    this.#hasLines = true;
    const { type, time, stream, text } = record;
    const { node, pod, container, restartCount } = this.#sources.get(record.source) ?? {};
    if (isJson)
      return `${toJson({ type, time, node, pod, container, restartCount, stream, text })}\n`;
    const line = `${time.slice(0, 23)}Z ${pod}/${container} ${text}`;
    return `${escapeAllButTabs(line)}\n`;
  }

  /** Call after the last record. Returns the notices for standard error, and the exit code. */
  verdict(): { readonly notices: readonly string[]; readonly exitCode: number } {
    if (this.#end === undefined)
      return { notices: ['The answer is incomplete, as it broke off.'], exitCode: EXIT.incomplete };
    const { isComplete, selected, unasked, gaps, isRestricted } = this.#end;
    const isEmpty = selected > 0 && !this.#hasLines && this.#query.tailLines !== '0';
    const notices = [
      ...(selected === 0 ? [nothingNamed(this.#query, isComplete)] : []),
      ...(isEmpty ? [`No line matches in the logs of ${count(selected, 'container')}.`] : []),
      ...describeGaps(gaps),
      ...[...Map.groupBy(unasked, ({ message }) => message)].map(
        ([message, nodes]) => `The answer is incomplete because of ${names(nodes)}: ${message}.`,
      ),
      ...(isRestricted ? [RESTRICTED] : []),
    ];
    const whole = selected === 0 ? EXIT.unknown : EXIT.complete;
    return { notices: notices.map(escapeControls), exitCode: isComplete ? whole : EXIT.incomplete };
  }
}

const RESTRICTED =
  'The answer may be incomplete: your roles allow the logs of certain pods only (resourceNames).';

function nothingNamed(query: SearchQuery, isComplete: boolean): string {
  const { kind, name, labelSelector, container, namespace } = query;
  const what = [
    ...(container ? [`the container ${container} of`] : []),
    kind ? `${kind.toLowerCase()}/${name}` : 'any pod',
    ...(labelSelector ? [`with the labels ${labelSelector}`] : []),
  ];
  const logs = `logs of ${what.join(' ')} in the namespace ${namespace}`;
  if (!isComplete) return `The search has found no ${logs}.`;
  const workload = kind === 'Pod' ? `; a workload needs its kind, as in deployment/${name}` : '';
  return `No node has ${logs}. Check the name and --namespace${workload}.`;
}

function describeGaps(gaps: readonly LogGap[]): string[] {
  const { off, cut } = Object.groupBy(gaps, ({ keptSince }) => (keptSince ? 'cut' : 'off'));
  const latest = cut?.map(({ keptSince }) => `${keptSince}`).sort() ?? [];
  const before = `${latest.at(-1)?.slice(0, 19)}Z`;
  return [
    ...(cut ? [`Lines before ${before} may be missing: not all are kept on ${names(cut)}.`] : []),
    ...(off ? [`The logs of removed containers are not kept on ${names(off)}.`] : []),
  ];
}

function names(nodes: readonly { readonly node: string }[]): string {
  const named = nodes.slice(0, NAMED_NODES_MAX).map(({ node }) => node);
  const more = nodes.length - named.length;
  return named.join(', ') + (more > 0 ? ` and ${count(more, 'other node')}` : '');
}

const count = (number: number, noun: string): string =>
  `${number} ${noun}${number === 1 ? '' : 's'}`;
