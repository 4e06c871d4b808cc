/** Decides which certificate answers which server name, in the form of HAProxy's crt-lists. */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { Certificate, ServerName } from '../../../common/routing/model.ts';
import { CERTIFICATES, crtListOf, digest, joinLines } from './names.ts';

export type CrtListOptions = {
  /** For `crtListOf`. */
  readonly listName: number | string;
  /** PEM for the names without a certificate. */
  readonly fallback: string;
  isUsable(certificate: Certificate): boolean;
};

/**
 * The server names that may be written as SNI filters in a crt-list. Filters cannot be escaped, so
 * any other name is left out.
 */
const FILTER = /^(\*\.)?[a-z0-9_-]{1,63}(\.[a-z0-9_-]{1,63})*$/;
const FILTER_LENGTH_MAX = 255;
/** A line must fit into one command of the run-time interface. */
const LINE_BYTES_MAX = 24_000;
const LINE_FILTERS_MAX = 1000;

/**
 * Returns a listener's crt-list and the certificate files that it names. Every line has a file of
 * its own, named by the line's content, so lines are only ever added and deleted.
 */
export function* crtListFiles(
  serverNames: readonly ServerName[],
  { listName, fallback, isUsable }: CrtListOptions,
): Steps<Map<string, string>> {
  const patterns = new Set(serverNames.map(({ name }) => name));
  const served = new Map<string, { pem: string; filters: string[] }>();
  let defaultPem = fallback;
  for (const serverName of serverNames) {
    const usable =
      serverName.mode === 'passthrough' ? [] : serverName.certificates.filter(isUsable);
    if (serverName.name === '') defaultPem = usable[0]?.pem ?? fallback;
    // A name without certificates gets the self-signed fallback, not the listener's default
    // certificate. The default may belong to another namespace.
    const isBare = serverName.mode === 'https' && serverName.certificates.length === 0;
    const own = isBare ? [{ id: 'fallback', pem: fallback, names: [], secret: '' }] : usable;
    for (const [{ id, pem }, filters] of filtersOf(serverName.name, own, patterns)) {
      const entry = served.get(id) ?? { pem, filters: [] };
      entry.filters.push(...filters);
      served.set(id, entry);
    }
    if (endsStep()) yield;
  }
  const exact = [...patterns].filter((name) => isFilter(name) && name[0] !== '*');
  const exactByWildcard = Map.groupBy(exact, wildcardOf);
  const defaultFile = `${CERTIFICATES}default-${listName}.pem`;
  const files = new Map([[defaultFile, defaultPem]]);
  const lines = [`${defaultFile} !*`];
  for (const [id, { pem, filters }] of served) {
    for (const line of filterLines(new Set(filters), exactByWildcard)) {
      const file = `${CERTIFICATES}${digest(`${listName} ${id} ${line}`)}.pem`;
      files.set(file, pem);
      lines.push(`${file} ${line}`);
    }
    yield;
  }
  return files.set(crtListOf(listName), joinLines(lines));
}

/**
 * For each certificate of a host pattern, returns the server names for which it is served. Names
 * that a more specific pattern matches are left out.
 */
function filtersOf(
  pattern: string,
  certificates: readonly Certificate[],
  patterns: ReadonlySet<string>,
): [Certificate, string[]][] {
  // A pattern that starts with a dot matches any number of labels, but HAProxy's wildcard matches
  // only one. Deeper names are taken from the certificates' own names.
  const own = pattern[0] === '.' ? `*${pattern}` : pattern;
  const covers = ({ names }: Certificate) => names.includes(own) || names.includes(wildcardOf(own));
  const covering = certificates.some(covers)
    ? certificates.filter(covers)
    : certificates.slice(0, 1);
  return certificates.map((certificate) => [
    certificate,
    [...certificate.names, ...(covering.includes(certificate) ? [own] : [])].filter(
      (name) => isFilter(name) && patternOf(name, patterns) === pattern,
    ),
  ]);
}

/** The most specific pattern that matches a name, or all names of a wildcard. */
function patternOf(name: string, patterns: ReadonlySet<string>): string {
  const suffixes = [...name.matchAll(/\./g)].map(({ index }) => name.slice(index));
  return [name, wildcardOf(name), ...suffixes].find((one) => patterns.has(one)) ?? '';
}

/**
 * Splits the filters into crt-list lines. HAProxy prefers a wildcard's ECDSA certificate to a
 * name's own RSA certificate, unless the wildcard's line excludes the name. So such a wildcard gets
 * a line to itself, with as many exclusions as fit.
 */
function filterLines(
  filters: ReadonlySet<string>,
  exactByWildcard: ReadonlyMap<string, readonly string[]>,
): string[] {
  const lines: string[] = [];
  const others: string[] = [];
  for (const filter of filters) {
    const excluded = exactByWildcard.get(filter)?.filter((name) => !filters.has(name)) ?? [];
    if (excluded.length === 0) others.push(filter);
    else lines.push(...wrap([filter, ...excluded.map((name) => `!${name}`)]).slice(0, 1));
  }
  return [...lines, ...wrap(others)];
}

function wrap(words: readonly string[]): string[] {
  const lines: string[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const word of words) {
    if (bytes > LINE_BYTES_MAX || lines.at(-1)?.length === LINE_FILTERS_MAX) {
      lines.push([]);
      bytes = 0;
    }
    lines.at(-1)?.push(word);
    bytes += word.length + 1;
  }
  return lines.map((line) => line.join(' '));
}

const isFilter = (name: string): boolean => name.length <= FILTER_LENGTH_MAX && FILTER.test(name);

const wildcardOf = (name: string): string => name.replace(/^[^.]*/, '*');
