/** Sends damaged requests to a whole server in this process, and says which answers were wrong. */

import { deepStrictEqual } from 'node:assert';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import type { Test } from 'tap';
import { generatorOf } from '../../resources/random-objects.ts';
import { type Answer, type Harness, startServer } from '../http/harness.ts';
import { collectionPath, drawRequest, type FuzzRequest, type Sample, samples } from './requests.ts';

export type FuzzReport = {
  readonly requests: number;
  /** Objects that went through every version of their kind and came back. */
  readonly roundTrips: number;
  /** Number of responses by status code. */
  readonly codes: Readonly<Record<number, number>>;
  /** Requests whose answers were wrong, with the reason; the first of them. */
  readonly faults: readonly string[];
  /** Growth of the heap from the first round to the last, when all objects are gone. */
  readonly grownBytes: number;
};

const ROUND = 1000;
const FAULTS_MAX = 20;
/** Allowed messages of a 504 or 503: a future revision, an unscheduled pod. */
const MEANT = /Too large resource version|not known|no node|cannot be reached|not scheduled/i;

/** `count` requests drawn from `seed`. */
export async function fuzz(t: Test, count: number, seed: number): Promise<FuzzReport> {
  const server = await startServer(t);
  const given = new Set(keysIn(server));
  const draw = generatorOf(seed);
  const faults: string[] = [];
  const codes: Record<number, number> = {};
  let roundTrips = 0;
  let firstHeap = 0;
  let lastHeap = 0;
  for (let done = 0; done < count && faults.length < FAULTS_MAX; done += ROUND) {
    // A fresh namespace: the old one may have been deleted by a request.
    const namespace = `fuzz-${done / ROUND}`;
    await server.createNamespace(namespace);
    const known = samples(namespace);
    for (const sample of known) {
      const body = sample.object;
      if (sample.served === undefined) await server.create(collectionPath(sample, namespace), body);
    }
    for (let at = 0; at < Math.min(ROUND, count - done); at++) {
      const request = drawRequest(draw, known, namespace);
      const answer = await send(server, request);
      codes[answer.code] = (codes[answer.code] ?? 0) + 1;
      let fault = wrongAnswer(answer);
      if (fault === undefined && isWrite(request, answer)) {
        roundTrips++;
        fault = await wrongRoundTrip(server, known, answer.body);
      }
      if (fault !== undefined) faults.push(`${describe(request)}: ${fault}`);
    }
    await clear(server, given);
    lastHeap = collectedHeap();
    if (done === 0) firstHeap = lastHeap;
  }
  return { requests: count, roundTrips, codes, faults, grownBytes: lastHeap - firstHeap };
}

const describe = ({ method, path, headers, body = '' }: FuzzRequest) =>
  `${method} ${path} ${JSON.stringify(headers)} ${body.slice(0, 3000)}`;

/** A watch is left as soon as it has begun. */
async function send(server: Harness, request: FuzzRequest): Promise<Answer> {
  if (!/[?&]watch/.test(request.path)) return server.ask(request.path, request);
  const response = await server.open(request.path, request);
  response.destroy();
  return { code: response.statusCode ?? 0, headers: response.headers, text: '', body: undefined };
}

function wrongAnswer({ code, text, body }: Answer): string | undefined {
  if (code >= 500 && !MEANT.test(text)) return `${code} ${text.slice(0, 500)}`;
  if (code >= 400 && body !== undefined && (body.kind !== 'Status' || body.code !== code)) {
    return `${code} without its Status: ${text.slice(0, 500)}`;
  }
  return undefined;
}

const isWrite = ({ method, path }: FuzzRequest, { code, body }: Answer) =>
  method !== 'GET' &&
  (code === 200 || code === 201) &&
  !path.includes('dryRun') &&
  typeof body?.metadata?.uid === 'string' &&
  body.metadata.deletionTimestamp === undefined;

/** Reads an object in every version and writes it back: it must not change. */
async function wrongRoundTrip(
  server: Harness,
  known: readonly Sample[],
  written: { kind: string; apiVersion: string; metadata: { name: string; namespace?: string } },
): Promise<string | undefined> {
  const own = known.find(
    (one) => one.apiVersion === written.apiVersion && one.kind.kind === written.kind,
  );
  if (own === undefined) return undefined;
  const { name, namespace = '' } = written.metadata;
  const at = (sample: Sample) => `${collectionPath(sample, namespace)}/${encodeURIComponent(name)}`;
  const before = await server.ask(at(own));
  if (before.code === 404) return undefined;
  for (const version of known.filter(({ kind }) => kind === own.kind)) {
    const read = await server.ask(at(version));
    const put = await server.ask(at(version), { method: 'PUT', body: read.body });
    if (put.code !== 200) return `as ${version.apiVersion} it is refused: ${put.text}`;
    const after = await server.ask(at(own));
    try {
      deepStrictEqual(saying(after.body, before.body), saying(before.body, before.body));
    } catch (error) {
      return `through ${version.apiVersion} it changes: ${String(error).slice(0, 1500)}`;
    }
  }
  return undefined;
}

type Read = {
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly spec?: unknown;
  readonly status?: unknown;
};

/**
 * An object's content, without managedFields and the side effects of writing it again: the oldest
 * versions of workloads give an object without labels those of its template, a definition without a
 * status gets one, an empty selector is written in one way, and autoscaling/v1 puts the metric it
 * has a field for behind the others.
 */
function saying({ metadata, status, ...rest }: Read, before: Read): unknown {
  const { labels, resourceVersion: _, generation: __, managedFields: ___, ...others } = metadata;
  const kept = before.metadata['labels'] === undefined ? others : { ...others, labels };
  const said: { readonly spec?: unknown } = {
    ...rest,
    ...(before.status === undefined ? {} : { status }),
  };
  return dense({ ...withSortedMetrics(said), metadata: kept });
}

function withSortedMetrics(object: { readonly spec?: unknown }): object {
  const { metrics } = (object.spec ?? {}) as { readonly metrics?: unknown };
  if (!Array.isArray(metrics)) return object;
  const sorted = metrics.map((metric) => JSON.stringify(dense(metric))).sort();
  return { ...object, spec: { ...(object.spec as object), metrics: sorted } };
}

/** Without empty objects and lists. */
function dense(value: unknown): unknown {
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).map(([key, one]) => [key, dense(one)] as const);
  const left = entries.filter(([, one]) => one !== undefined);
  return left.length === 0 ? undefined : Object.fromEntries(left);
}

const keysIn = ({ store }: Harness) => [...store.view('/').values()].map(({ key }) => key);

/** Removes everything that requests have made, whatever holds it. */
async function clear(server: Harness, given: ReadonlySet<string>): Promise<void> {
  const made = keysIn(server).filter((key) => !given.has(key));
  const operations = made.map((key) => ({ op: 'delete', key }) as const);
  await server.store.transact({ checks: [], operations });
}

function collectedHeap(): number {
  setFlagsFromString('--expose-gc');
  (runInNewContext('gc') as () => void)();
  return process.memoryUsage().heapUsed;
}
