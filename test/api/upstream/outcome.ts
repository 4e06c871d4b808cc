/**
 * A response as one line that is comparable between servers: the refusal, or the changes to the
 * object that was sent.
 */

import { isDeepStrictEqual } from 'node:util';
import { parseJson } from '../../../src/lib/exact-json.ts';

export type Sent = Readonly<Record<string, unknown>>;
// biome-ignore lint/suspicious/noExplicitAny: answers are whatever the server says
export type Answer = { readonly code: number; readonly body: any };

/** Reasons of causes by the words with which their texts begin. */
const REASONS: readonly (readonly [string, string])[] = [
  ['Required value', 'FieldValueRequired'],
  ['Duplicate value', 'FieldValueDuplicate'],
  ['Invalid value', 'FieldValueInvalid'],
  ['Unsupported value', 'FieldValueNotSupported'],
  ['Forbidden', 'FieldValueForbidden'],
  ['Not found', 'FieldValueNotFound'],
  ['Too long', 'FieldValueTooLong'],
  ['Too many', 'FieldValueTooMany'],
];

/** Values that the server generates, different each time. */
const OWN_METADATA = ['uid', 'creationTimestamp', 'resourceVersion', 'managedFields'];
const UID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;
const OWN_NAMES: readonly (readonly [RegExp, string])[] = [
  [UID, '(a uid)'],
  [/kube-api-access-[a-z0-9]{5}/g, 'kube-api-access-…'],
];
const OWN_VALUES: readonly (readonly [RegExp, string])[] = [
  ...OWN_NAMES,
  [/"10\.96\.\d+\.\d+"/g, '"(an address)"'],
  [/"(nodePort|healthCheckNodePort)":3\d{4}/g, '"$1":"(a port)"'],
  [/"(last\w*TransitionTime)":"[^"]*"/g, '"$1":"…"'],
];
/**
 * The status that upstream's controllers write to a CustomResourceDefinition later. Skein sets it
 * at creation.
 */
const DECIDED_LATER = ['acceptedNames', 'conditions', 'observedGeneration'];
/** Schemas and versions in the refusal of a definition: upstream quotes them by the names of its own fields. */
const QUOTED_PARTS = /(?<=Invalid value: )(\{"|\[\{").*?[}\]](?=: )/g;

/** The diff after the message about a forbidden change; upstream prints its Go structures there. */
const LISTED_CHANGES = /\n(@@| {2}).*?\n(?=[,\]]|$)/gs;

/** A refusal in one line, or `pointer=value` for each field that the server changed. */
export function outcomeOf(sent: Sent, { code, body }: Answer): string | ReadonlySet<string> {
  if (code < 300) return new Set(differences(tidy(sent), tidy(body), ''));
  const { message, details } = body;
  const causes = (details?.causes ?? []) as { reason: string; message: string; field: string }[];
  const isPlain = causes.every(
    (cause) =>
      cause.reason === REASONS.find(([start]) => cause.message.startsWith(start))?.[1] &&
      message.includes(`${cause.field}: ${cause.message}`),
  );
  const unusual = isPlain ? '' : ` causes: ${JSON.stringify(causes)}`;
  const text = isDefinition(sent)
    ? message.replaceAll(QUOTED_PARTS, '{…}')
    : withPlainQuotes(message.replaceAll(LISTED_CHANGES, ''));
  return oneLine(`${code} ${body.reason ?? ''}: ${without(OWN_NAMES, text)}${unusual}`);
}

/** The differences of an outcome from that of the unchanged object. */
export function relative(
  outcome: string | ReadonlySet<string>,
  base: string | ReadonlySet<string>,
): string {
  if (typeof outcome === 'string') return outcome;
  const usual = typeof base === 'string' ? new Set<string>() : base;
  const more = [...outcome].filter((effect) => !usual.has(effect)).map((effect) => `+${effect}`);
  const fewer = [...usual].filter((effect) => !outcome.has(effect)).map((effect) => `-${effect}`);
  return oneLine(['ok', ...more.sort(), ...fewer.sort()].join(' '));
}

const isDefinition = ({ kind }: Sent): boolean => kind === 'CustomResourceDefinition';

/** Longer ones are cut: they quote whole objects. */
const LONGEST = 400;

const oneLine = (text: string): string =>
  text.replaceAll('\n', '\\n').replaceAll('\t', '\\t').slice(0, LONGEST);

/** An object without generated values, and without empty ones unless `keepsEmpty`. */
export function tidy(object: Sent, keepsEmpty = false): unknown {
  const metadata = { ...(object['metadata'] as object) } as Record<string, unknown>;
  for (const field of OWN_METADATA) delete metadata[field];
  // Autoscalers have had a generation since 1.37, which is newer than the recorded answers.
  if (object['kind'] === 'HorizontalPodAutoscaler') delete metadata['generation'];
  const rest = { ...object, metadata };
  if (isDefinition(object)) {
    const status = { ...(object['status'] as object) } as Record<string, unknown>;
    for (const field of DECIDED_LATER) delete status[field];
    Object.assign(rest, { status });
  }
  const value = parseJson(without(OWN_VALUES, JSON.stringify(rest)));
  return keepsEmpty ? value : plain(value);
}

const without = (own: typeof OWN_VALUES, text: string): string =>
  own.reduce((rest, [value, name]) => rest.replaceAll(value, name), text);

/** Sorts the fields and drops empty ones: Go omits most of them. */
function plain(value: unknown, named = (name: string) => name): unknown {
  if (Array.isArray(value)) return value.map((item) => plain(item, named));
  if (typeof value !== 'object' || value === null) return value;
  const fields = Object.entries(value).map(
    ([name, of]) => [named(name), plain(of, named)] as const,
  );
  const telling = fields.filter(([, of]) => !isEmpty(of));
  return Object.fromEntries(telling.sort(([one], [other]) => (one < other ? -1 : 1)));
}

/**
 * Lower-cases field names where a refusal quotes an object: upstream quotes its own structures
 * (`{"Type":"x","RollingUpdate":null}`), Skein what the user wrote (`{"type":"x"}`).
 */
function withPlainQuotes(message: string): string {
  const [before = '', ...quotes] = message.split(/(?<= value: )(?=[{[])/);
  const plainly = quotes.map((text) => {
    const end = endOfJson(text);
    const quoted = plain(JSON.parse(text.slice(0, end)), (name) => name.toLowerCase());
    return JSON.stringify(quoted) + text.slice(end);
  });
  return [before, ...plainly].join('');
}

/** The end of the JSON object or list at the start of a text. */
function endOfJson(text: string): number {
  let depth = 0;
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\]]/g)) {
    if (token === '{' || token === '[') depth++;
    else if (token === '}' || token === ']') depth--;
    if (depth === 0) return index + 1;
  }
  return text.length;
}

const isEmpty = (value: unknown): boolean =>
  typeof value === 'object' && value !== null ? Object.keys(value).length === 0 : !value;

function differences(sent: unknown, answered: unknown, pointer: string): string[] {
  if (isDeepStrictEqual(sent, answered)) return [];
  const areBoth = [sent, answered].every((value) => typeof value === 'object' && value !== null);
  if (!areBoth || Array.isArray(sent) !== Array.isArray(answered)) {
    return [`${pointer}=${JSON.stringify(answered) ?? ''}`];
  }
  const [one, other] = [sent, answered] as [Sent, Sent];
  return [...new Set([...Object.keys(one), ...Object.keys(other)])].flatMap((name) =>
    differences(one[name], other[name], `${pointer}/${name}`),
  );
}
