/**
 * Scenarios: sequences of requests, in YAML, with upstream's answers to them in a text file beside.
 * A scenario is a list of steps, and a step is `METHOD path header=value: body`. Instead of PATCH
 * the kind of patch is named: apply, json, merge or strategic; AWAIT is a GET that waits until the
 * resource is served. A body that is a text goes out as it stands.
 */

import { readdirSync, readFileSync } from 'node:fs';
import { parse } from 'yaml';

export type Step = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: unknown;
};
export type Scenario = {
  readonly name: string;
  readonly steps: readonly Step[];
  /** True if the answers keep their zeros, their empty values and the times that were sent. */
  readonly isExact: boolean;
};

const DIRECTORY = new URL('scenarios/', import.meta.url);
/** The topic of the cases that generated sequences found (test/README.md). */
const EXACT_TOPIC = 'spellings';

/** Names of the files that hold scenarios, without ending. */
export const topics = (): readonly string[] =>
  readdirSync(DIRECTORY)
    .filter((name) => name.endsWith('.yaml'))
    .map((name) => name.slice(0, -'.yaml'.length));

export function scenariosOf(topic: string): readonly Scenario[] {
  const text = readFileSync(new URL(`${topic}.yaml`, DIRECTORY), 'utf8');
  const found = parse(text) as Record<string, readonly (string | Record<string, unknown>)[]>;
  return Object.entries(found).map(([name, steps]) => ({
    name,
    steps: steps.map(stepOf),
    isExact: topic === EXACT_TOPIC,
  }));
}

function stepOf(given: string | Record<string, unknown>): Step {
  const [line, body] = typeof given === 'string' ? [given] : (Object.entries(given)[0] ?? ['']);
  const [method = '', path = '', ...rest] = line.split(' ');
  const headers = Object.fromEntries(rest.map((one) => one.split(/=(.*)/s, 2)));
  return { method, path, headers, ...(body === undefined ? {} : { body }) };
}

export const answersOf = (topic: string): URL => new URL(`${topic}.txt`, DIRECTORY);

/** Recorded answers by the names of scenarios. */
export function readAnswers(topic: string): ReadonlyMap<string, readonly string[]> {
  const [, ...parts] = readFileSync(answersOf(topic), 'utf8').trimEnd().split('\n\n');
  return new Map(
    parts.map((part) => {
      const [name = '', ...lines] = part.split('\n');
      return [name, lines];
    }),
  );
}

export function answersText(
  server: string,
  answers: readonly (readonly [scenario: string, lines: readonly string[]])[],
): string {
  const parts = answers.map(([name, lines]) => [name, ...lines].join('\n'));
  return `${[`# ${server}`, ...parts].join('\n\n')}\n`;
}
