/**
 * Sends the steps of a scenario to a server, and formats the responses as lines that are comparable
 * between servers.
 */

import { setTimeout } from 'node:timers/promises';
import { parseJson } from '../../../src/lib/exact-json.ts';
import { tidy } from './outcome.ts';
import type { Scenario, Step } from './scenarios.ts';

export type Sent = {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
};
export type Received = {
  readonly code: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly text: string;
};
export type Send = (request: Sent) => Promise<Received>;

/** The namespace of scenarios; it must exist, with a service account `default`. */
export const NAMESPACE = 'scenarios';

/** Content types of PATCH by the words that scenarios use instead of the method. */
const PATCHES: Readonly<Record<string, string>> = {
  apply: 'application/apply-patch+yaml',
  json: 'application/json-patch+json',
  merge: 'application/merge-patch+json',
  strategic: 'application/strategic-merge-patch+json',
};
const GENERATED_CHARS = 5;
const AWAITS_MAX = 100;
const AWAIT_MS = 100;
/** Headers that clients act upon. */
const HEADERS = ['warning', 'retry-after', 'allow'];

const TIME = /\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z/g;
/** A time this close to the present comes from the server's clock. */
const PRESENT_MS = 7 * 24 * 3600 * 1000;

/** Text that varies between runs, or names Go's source files and etcd's keys. */
const OWN_TEXTS: readonly (readonly [RegExp, string])[] = [
  [/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, '(uid)'],
  [/"continue":"[^"]*"/g, '"continue":"(token)"'],
  [/"token":"[^"]*"/g, '"token":"(token)"'],
  [/https:\/\/kubernetes\.default\.svc(\.cluster\.local)?/g, '(issuer)'],
  // Upstream quotes parts of claims and slices as Go structs.
  [/(?<= value: )\[?\{\\"(devices|driver|matchExpressions)\\".*?[}\]](?=: |")/gi, '(a struct)'],
  // Upstream's requester has a uid.
  [/,"uid":"1"/g, ''],
  [/ in scheme \\"[^"]*"/g, ''],
  [/StorageError: [^"]*AdditionalErrorMsg: /g, ''],
  [/(ResourceVersion in record \(|ResourceVersion in object meta: |current: )\d+/g, '$1(version)'],
];

/**
 * The diff after the message about a forbidden pod update: upstream uses Go's field names, Skein
 * those of YAML.
 */
const LISTED_CHANGES = /\n(@@| {2}[\w.[\]]+: ).*/s;

/** The responses, one line per step; the scenario's objects are deleted when this resolves. */
export async function play(send: Send, { steps, isExact }: Scenario): Promise<readonly string[]> {
  const lines: string[] = [];
  const answers: unknown[] = [];
  const created = new Set<string>();
  for (const step of steps) {
    const request = requestOf(step, answers);
    const received = await (step.method === 'AWAIT' ? awaitServed : sent)(send, request);
    const body = bodyOf(received.text);
    answers.push(body);
    if (received.code === 201) created.add(placeOf(request, body));
    lines.push(lineOf(received, body, isExact));
  }
  for (const path of [...created].reverse()) await remove(send, path);
  return lines;
}

const sent = (send: Send, request: Sent): Promise<Received> => send(request);

/** A kind that has just been defined is served a little later. */
async function awaitServed(send: Send, { path, headers }: Sent): Promise<Received> {
  for (let tries = 0; ; tries++) {
    const received = await send({ method: 'GET', path, headers });
    if (received.code !== 404 || tries >= AWAITS_MAX) return received;
    await setTimeout(AWAIT_MS);
  }
}

/** `{3.metadata.uid}` in a path or body stands for that field of the third response. */
function requestOf({ method, path, headers, body }: Step, answers: readonly unknown[]): Sent {
  const filled = (text: string): string =>
    text.replace(/\{(\d+)\.([\w.]+)\}/g, (_, step: string, place: string) => {
      let value = answers[Number(step) - 1];
      for (const name of place.split('.')) value = (value as Record<string, unknown>)?.[name];
      return String(value);
    });
  const type = PATCHES[method];
  const sent = {
    method: type === undefined ? method : 'PATCH',
    path: absolute(filled(path)),
    headers: {
      accept: 'application/json',
      'user-agent': 'scenario/1',
      ...(body === undefined ? {} : { 'content-type': type ?? 'application/json' }),
      ...headers,
    },
  };
  if (body === undefined) return sent;
  return { ...sent, body: filled(typeof body === 'string' ? body : JSON.stringify(body)) };
}

/** Paths that do not begin with a slash are about objects of the namespace: `pods/a`, `apps/v1/deployments/a`. */
function absolute(path: string): string {
  if (path.startsWith('/')) return path;
  const [, version, rest = path] = /^([a-z0-9.]+\/v\d\w*)\/(.*)$/.exec(path) ?? [];
  const root = version === undefined ? '/api/v1' : `/apis/${version}`;
  return `${root}/namespaces/${NAMESPACE}/${rest}`;
}

function bodyOf(text: string): unknown {
  try {
    return parseJson(text);
  } catch {
    const lines = text.trimEnd().split('\n');
    return lines.every((line) => line.startsWith('{'))
      ? lines.map((line) => JSON.parse(line))
      : text;
  }
}

function placeOf({ method, path }: Sent, body: unknown): string {
  const [collection = ''] = path.split('?');
  const { name } = (body as { metadata: { name: string } }).metadata;
  return method === 'POST' ? `${collection}/${name}` : collection;
}

async function remove(send: Send, path: string): Promise<void> {
  const headers = { 'content-type': PATCHES['merge'] ?? '' };
  const body = JSON.stringify({ metadata: { finalizers: null } });
  await send({ method: 'PATCH', path, headers, body });
  // By default a Job would get the finalizer `orphan`, and stay.
  const query = 'gracePeriodSeconds=0&propagationPolicy=Background';
  await send({ method: 'DELETE', path: `${path}?${query}`, headers: {} });
}

function lineOf({ code, headers }: Received, body: unknown, isExact: boolean): string {
  const said = HEADERS.filter((name) => headers[name] !== undefined).map((name) => [
    name,
    headers[name],
  ]);
  let line = `${code} ${JSON.stringify({ ...Object.fromEntries(said), body: sorted(shown(body, isExact)) })}`;
  for (const [own, name] of OWN_TEXTS) line = line.replaceAll(own, name);
  return line.replaceAll(TIME, (time) =>
    isExact && Math.abs(Date.parse(time) - Date.now()) > PRESENT_MS ? time : '(time)',
  );
}

/**
 * A Status is reduced to its specific fields. Objects lose generated values and the managedFields
 * of updates, where Skein records less (src/api/apply/README.md); conflicts show ownership where it
 * matters.
 */
function shown(body: unknown, isExact: boolean): unknown {
  if (Array.isArray(body)) return body.map((one) => shown(one, isExact));
  if (!isRecord(body)) return body;
  const { kind, type, object, items, ...rest } = body;
  if (kind === 'Status') return shownStatus(rest);
  if (isRecord(object)) return { type, object: shown(object, isExact) };
  if (Array.isArray(items)) {
    return {
      kind,
      ...(tidy(rest) as object),
      items: items.map((item) => itemOf(shown(item, isExact))),
    };
  }
  const { metadata, ...others } = tidy(body, isExact) as { metadata?: Record<string, unknown> };
  if (metadata === undefined) return others;
  const { generateName, name } = metadata;
  const { managedFields = [] } = body['metadata'] as { managedFields?: readonly Owner[] };
  const appliers = managedFields
    .filter(({ operation }) => operation === 'Apply')
    .map(ownerText)
    .sort();
  return {
    ...others,
    metadata: {
      ...metadata,
      ...(generateName === undefined ? {} : { name: nameWithout(String(generateName), name) }),
      ...(appliers.length === 0 ? {} : { managedFields: appliers }),
    },
  };
}

/** Skein's items have apiVersion and kind; upstream leaves them to the list. */
function itemOf(item: unknown): unknown {
  if (!isRecord(item)) return item;
  const { apiVersion: _version, kind: _kind, ...rest } = item;
  return rest;
}

/** A name from generateName has a random suffix. */
const nameWithout = (prefix: string, name: unknown): string =>
  prefix.startsWith(String(name).slice(0, -GENERATED_CHARS))
    ? `${String(name).slice(0, -GENERATED_CHARS)}(generated)`
    : String(name);

/**
 * Upstream gives the conflicts of an apply in any order, some faults twice, and of an unfit patch the whole object it made. Skein says besides which
 * operation of a JSON patch failed.
 */
function shownStatus({ reason, message, details }: Record<string, unknown>): unknown {
  const told = {
    reason,
    message: String(message ?? '')
      .replace(LISTED_CHANGES, '')
      .replace(/(patch: Invalid value: )".*": /s, '$1'),
  };
  if (!isRecord(details)) return told;
  const { causes = [], ...rest } = details as { causes?: readonly Record<string, unknown>[] };
  const texts = causes
    .filter((cause) => cause['reason'] !== 'UnexpectedServerResponse')
    .map((cause) => {
      const text = String(cause['message']).replace(LISTED_CHANGES, '');
      const message = cause['field'] === 'patch' ? text.replace(/".*": /s, '') : text;
      return JSON.stringify(sorted({ ...cause, message }));
    });
  const unique = [...new Set(texts)].sort().map((text) => JSON.parse(text));
  return { ...told, details: unique.length === 0 ? rest : { ...rest, causes: unique } };
}

type Owner = Readonly<Record<string, unknown>>;

const ownerText = ({ manager, operation, apiVersion, subresource = '', fieldsV1 }: Owner): string =>
  `${manager} ${operation} ${apiVersion} ${subresource}: ${JSON.stringify(sorted(fieldsV1))}`;

function sorted(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sorted);
  if (!isRecord(value)) return value;
  const names = Object.keys(value).sort();
  return Object.fromEntries(names.map((name) => [name, sorted(value[name])]));
}

const isRecord = (value: unknown): value is Record<string, unknown> =>
  typeof value === 'object' && value !== null && !Array.isArray(value);
