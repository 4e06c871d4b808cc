/** Tables of answers: for each sample a file of tab-separated lines: verb, place (RFC 6901), value as JSON (none: taken away), outcome. */

import { readFileSync } from 'node:fs';
import { parse, parseAllDocuments } from 'yaml';
import type { Row, Sample, Verb } from './exchange.ts';

const DIRECTORY = new URL('answers/', import.meta.url);

export const samples = (): readonly Sample[] =>
  parseAllDocuments(readFileSync(new URL('samples.yaml', import.meta.url), 'utf8')).map(
    (document) => document.toJS() as Sample,
  );

/** Statuses of the samples, by their names. */
export const states = (): Readonly<Record<string, readonly object[]>> =>
  parse(readFileSync(new URL('states.yaml', import.meta.url), 'utf8'), { merge: true });

export const tableOf = ({ metadata }: Sample): URL => new URL(`${metadata.name}.tsv`, DIRECTORY);

export function readTable(sample: Sample): readonly Row[] {
  const lines = readFileSync(tableOf(sample), 'utf8').trimEnd().split('\n').slice(1);
  return lines.map((line) => {
    const [verb = '', pointer = '', value = '', outcome = ''] = line.split('\t');
    const change = value === '' ? { pointer } : { pointer, value: JSON.parse(value) };
    return { verb: verb as Verb, change, outcome };
  });
}

export const tableText = (server: string, rows: readonly Row[]): string =>
  [`# ${server}`, ...rows.map(lineOf), ''].join('\n');

export const lineOf = ({ verb, change, outcome }: Row): string =>
  [verb, change.pointer, JSON.stringify(change.value) ?? '', outcome].join('\t');
