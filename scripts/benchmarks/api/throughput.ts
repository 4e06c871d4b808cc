/**
 * API throughput: 1000 ConfigMaps are created, read, updated, patched, listed and deleted, with 16
 * requests in flight. The rates are compared with those of a bare Node server (bare-server.ts).
 */

import { type LoadResult, runLoad } from '../common/http-load.ts';
import type { BenchLab } from '../common/lab.ts';
import type { LoadRequest } from '../common/load-request.ts';
import type { Row } from '../common/report.ts';
import { type BareServer, startBareServer } from './bare-server.ts';

const OBJECTS = 1000;
/**
 * The ways in which clients connect. Go's clients share one HTTP/2 connection, and most others open
 * a connection for each request in flight. The rounds alternate between the two ways.
 */
export const WAYS = [
  { name: 'one connection (HTTP/2)', connections: 1, streams: 16 },
  { name: '16 connections (HTTP/1.1)', connections: 16 },
];
const LISTS = 300;
/** Rounds that are not measured, so that V8 can compile the hot code. */
const WARM_UP_ROUNDS = 10;
/** The measured rounds for each of WAYS. The median is reported. */
const ROUNDS = 9;
const PATH = '/api/v1/namespaces/default/configmaps';

export type Way = (typeof WAYS)[number];
const wayOf = (round: number) => WAYS[round % WAYS.length] as Way;

export type ApiGoals = {
  readonly create?: number;
  readonly get?: number;
  readonly list?: number;
};

function configMap(name: string, value: string): string {
  const data = { value, text: 'x'.repeat(200) };
  return JSON.stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name }, data });
}

/** The requests for one ConfigMap, by verb, in the order of its life. */
export const REQUESTS = {
  create: (name) => ({ method: 'POST', path: PATH, body: configMap(name, 'new') }),
  get: (name) => ({ method: 'GET', path: `${PATH}/${name}` }),
  update: (name) => ({
    method: 'PUT',
    path: `${PATH}/${name}`,
    body: configMap(name, 'updated'),
  }),
  patch: (name) => ({
    method: 'PATCH',
    path: `${PATH}/${name}`,
    contentType: 'application/merge-patch+json',
    body: '{"data":{"value":"patched"}}',
  }),
  delete: (name) => ({ method: 'DELETE', path: `${PATH}/${name}` }),
} as const satisfies Record<string, (name: string) => LoadRequest>;

type Phase = {
  readonly verb: string;
  readonly count: number;
  readonly make: (index: number) => LoadRequest;
};

type Measured = { readonly result: LoadResult; readonly bare?: LoadResult };

/** The verbs in the order of an object's life. */
function phases(round: number): readonly Phase[] {
  const each = (verb: keyof typeof REQUESTS, count = OBJECTS): Phase => ({
    verb,
    count,
    make: (index) => REQUESTS[verb](`bench-${round}-${index % OBJECTS}`),
  });
  return [
    each('create'),
    each('get', OBJECTS * 3),
    each('update'),
    each('patch'),
    { verb: 'list', count: LISTS, make: () => ({ method: 'GET', path: PATH }) },
    {
      verb: 'list in protobuf',
      count: LISTS,
      make: () => ({ method: 'GET', path: PATH, accept: 'application/vnd.kubernetes.protobuf' }),
    },
    each('delete'),
  ];
}

/** One row per verb. Throws when any request was refused. */
export async function benchApi(lab: BenchLab, where: string, goals: ApiGoals): Promise<Row[]> {
  const bare = await startBareServer();
  try {
    const rounds: Measured[][] = [];
    const count = WARM_UP_ROUNDS + ROUNDS * WAYS.length;
    for (let round = 0; round < count; round++) {
      const measured: Measured[] = [];
      const way = wayOf(round);
      for (const phase of phases(round)) measured.push(await measure(phase, way, lab, bare));
      rounds.push(measured);
    }
    const counted = rounds.slice(WARM_UP_ROUNDS);
    return phases(0).flatMap(({ verb }, index) => {
      const goal = goals[verb as keyof ApiGoals];
      return WAYS.map((way) => ({
        what: `${verb.replace(/^list/, `list of ${OBJECTS}`)}, ${where}, ${way.name}`,
        ...figuresOf(
          counted.flatMap((measured, at) =>
            wayOf(at + WARM_UP_ROUNDS) === way ? (measured[index] ?? []) : [],
          ),
        ),
        goal: goal === undefined ? 'no goal' : `${goal}/s`,
      }));
    });
  } finally {
    await bare.end();
  }
}

/**
 * Measures the bare server right after the API, because the speed of a shared machine changes
 * within a minute. Lists are not compared, because the bare server cannot answer with a list.
 */
async function measure(phase: Phase, way: Way, lab: BenchLab, bare: BareServer): Promise<Measured> {
  const { verb, count, make } = phase;
  const options = { ...way, count };
  const result = await runLoad(lab.target(0), options, make);
  if (Object.keys(result.refused).length > 0) {
    throw new Error(`${verb}: refused ${JSON.stringify(result.refused)}`);
  }
  if (verb.startsWith('list')) return { result };
  return { result, bare: await runLoad(bare.target, options, make) };
}

/**
 * Saves only the ratio to the bare server, because the sections that compare with Kubernetes
 * already have the rates of these requests.
 */
function figuresOf(rounds: readonly Measured[]): Pick<Row, 'measured' | 'absolute'> {
  const { result } = medianBy(rounds, (round) => round.result.perSecond);
  const { perSecond, p50Ms, p99Ms } = result;
  const text = `${perSecond.toFixed(0)}/s (p50 ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms)`;
  const ratio = ({ result, bare }: Measured) => result.perSecond / (bare?.perSecond ?? Number.NaN);
  const middle = ratio(medianBy(rounds, ratio));
  if (Number.isNaN(middle)) return { measured: text };
  return { measured: `${middle.toFixed(2)} times the rate of a bare server`, absolute: text };
}

function medianBy<Item>(items: readonly Item[], by: (item: Item) => number): Item {
  const middle = items.toSorted((one, other) => by(one) - by(other))[items.length >> 1];
  if (middle === undefined) throw new Error('nothing was measured');
  return middle;
}
