/** Counts and times API requests, with kube-apiserver's names, labels and buckets. */

import type { Clock } from '../../lib/clock.ts';
import { type Instruments, type Metric, SERIES_MAX, type Series } from '../../lib/instruments.ts';
import type { Registry } from '../../lib/metrics.ts';
import type { KindCatalog } from '../discovery/catalog.ts';
import type { Exchange } from '../http/exchange.ts';
import type { ResourcePath } from '../http/path.ts';
import type { WaitTracker } from '../types.ts';

/** The router's classification of a request, for metrics and the access log. */
export type RouteLabels = {
  verb: string;
  /** `pods`, `pods/log`, `discovery`, `path` or `unknown`: never the client's own text. */
  resource: string;
  path?: ResourcePath | undefined;
};

type Request = Pick<Exchange, 'request' | 'response' | 'path' | 'query'>;

/** The series that all requests with the same labels add to. */
type Outcome = {
  readonly counters: readonly Series[];
  readonly durations: readonly Series[];
  readonly sli: Series;
};

const ROUTE = ['group', 'resource', 'scope', 'subresource', 'verb', 'version'];
const SLI_BUCKETS = [
  0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45, 60,
];

const REQUESTS: Metric = {
  name: 'apiserver_request_total',
  type: 'counter',
  help: 'Requests answered.',
  labels: ['code', 'component', 'dry_run', ...ROUTE],
};
const DURATION: Metric = {
  name: 'apiserver_request_duration_seconds',
  type: 'histogram',
  help: 'Time from the head of a request to the end of its handling.',
  labels: ['component', 'dry_run', ...ROUTE],
  buckets: [0.005, 0.025, ...SLI_BUCKETS],
};
const SLI_DURATION: Metric = {
  name: 'apiserver_request_sli_duration_seconds',
  type: 'histogram',
  help: 'Time of a request without its waits for admission webhooks and flow control.',
  labels: ['component', ...ROUTE],
  buckets: SLI_BUCKETS,
};
const TERMINATIONS: Metric = {
  name: 'apiserver_request_terminations_total',
  type: 'counter',
  help: 'Requests refused because of load, or ended by their deadline.',
  labels: ['code', 'component', ...ROUTE],
};
const INFLIGHT: Metric = {
  name: 'apiserver_current_inflight_requests',
  type: 'gauge',
  help: 'Requests in progress.',
  labels: ['request_kind'],
};
const LONG_RUNNING: Metric = {
  name: 'apiserver_longrunning_requests',
  type: 'gauge',
  help: 'Open watches and streams.',
  labels: ['component', ...ROUTE],
};
const DEPRECATED: Metric = {
  name: 'apiserver_requested_deprecated_apis',
  type: 'gauge',
  help: '1 for each deprecated API that was requested.',
  labels: ['group', 'removed_release', 'resource', 'subresource', 'version'],
};

/** Three metrics as release 0.2.0 labelled them. The kubelet's page keeps them in that form. */
const RELEASED = {
  requests: { ...REQUESTS, labels: ['verb', 'resource', 'code'] },
  duration: {
    ...DURATION,
    labels: ['verb'],
    buckets: [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60],
  },
  inflight: { ...INFLIGHT, labels: [] },
};

/**
 * Maps an authorization verb to upstream's `verb` label. For a non-resource request, the
 * authorization verb is the HTTP method.
 */
const VERBS: ReadonlyMap<string, string> = new Map([
  ['create', 'POST'],
  ['update', 'PUT'],
  ['deletecollection', 'DELETE'],
  ...['get', 'list', 'watch', 'patch', 'delete', 'post', 'put', 'head', 'options'].map(
    (verb) => [verb, verb.toUpperCase()] as const,
  ),
]);
const CONNECTS: ReadonlySet<string> = new Set(['attach', 'exec', 'log', 'portforward', 'proxy']);
/** Upstream's `subresource` for paths outside of resources. */
const NAMED_PATH = /^\/(apis?|openapi\/v[23])\/?$/;

/** The measurement of one request. */
class RequestTimer implements WaitTracker {
  readonly startMs: number;
  waitedMs = 0;
  /** The gauge that counts this request. */
  gauge: Series;
  readonly #clock: Clock;
  #waitEndMs = 0;

  constructor(clock: Clock, gauge: Series) {
    this.#clock = clock;
    this.startMs = clock.monotonicMs();
    this.gauge = gauge;
  }

  exclude(wait: Promise<unknown>): void {
    const startMs = this.#clock.monotonicMs();
    const end = () => {
      const nowMs = this.#clock.monotonicMs();
      // Validating webhooks run in parallel: their common time counts once.
      this.waitedMs += nowMs - Math.max(startMs, this.#waitEndMs);
      this.#waitEndMs = nowMs;
    };
    wait.then(end, end);
  }
}

/** The request metrics of one server. */
export class RequestMetrics {
  readonly #page: Instruments;
  readonly #released: Instruments;
  readonly #catalog: KindCatalog;
  readonly #clock: Clock;
  readonly #inflight: Readonly<Record<'readOnly' | 'mutating' | 'all', Series>>;
  readonly #outcomes = new Map<string, Outcome>();

  constructor(metrics: Registry, catalog: KindCatalog, clock: Clock) {
    this.#page = metrics.instruments('apiserver');
    this.#released = metrics.instruments('kubelet');
    for (const metric of [REQUESTS, DURATION]) this.#page.declare(metric);
    for (const metric of Object.values(RELEASED)) this.#released.declare(metric);
    this.#catalog = catalog;
    this.#clock = clock;
    this.#inflight = {
      mutating: this.#page.of(INFLIGHT, 'mutating'),
      readOnly: this.#page.of(INFLIGHT, 'readOnly'),
      all: this.#released.of(RELEASED.inflight),
    };
  }

  /** Counts a request as in flight until `end`. */
  begin({ request: { method } }: Request): RequestTimer {
    const { readOnly, mutating, all } = this.#inflight;
    const gauge = method === 'GET' || method === 'HEAD' ? readOnly : mutating;
    gauge.add();
    all.add();
    return new RequestTimer(this.#clock, gauge);
  }

  /** Counts a request as a watch or stream from now on. */
  lengthen(timer: RequestTimer, asked: Request, labels: RouteLabels): void {
    timer.gauge.add(-1);
    timer.gauge = this.#page.of(LONG_RUNNING, 'apiserver', ...routeOf(asked, labels));
    timer.gauge.add();
  }

  /** Records the answered request, and returns its duration in milliseconds. */
  end(timer: RequestTimer, asked: Request, labels: RouteLabels): number {
    const elapsedMs = this.#clock.monotonicMs() - timer.startMs;
    timer.gauge.add(-1);
    this.#inflight.all.add(-1);
    const route = routeOf(asked, labels);
    const dryRun = asked.query.text('dryRun') === 'All' ? 'All' : '';
    const code = String(asked.response.statusCode);
    const verb = VERBS.has(labels.verb) ? labels.verb : 'other';
    const key = `${code}${dryRun} ${verb} ${labels.resource} ${route.join()}`;
    let outcome = this.#outcomes.get(key);
    if (outcome === undefined) {
      outcome = this.#outcomeOf({ ...labels, verb }, route, { code, dryRun });
      if (this.#outcomes.size < SERIES_MAX) this.#outcomes.set(key, outcome);
    }
    for (const counter of outcome.counters) counter.add();
    for (const duration of outcome.durations) duration.observe(elapsedMs / 1000);
    outcome.sli.observe((elapsedMs - timer.waitedMs) / 1000);
    return elapsedMs;
  }

  #outcomeOf(
    labels: RouteLabels,
    route: readonly string[],
    { code, dryRun }: Readonly<Record<'code' | 'dryRun', string>>,
  ): Outcome {
    const { verb, resource } = labels;
    const page = this.#page;
    const component = resource === 'path' ? '' : 'apiserver';
    // A PodDisruptionBudget refuses evictions with 429 as well.
    const isTerminated = code === '504' || (code === '429' && resource !== 'pods/eviction');
    this.#markDeprecated(knownPath(labels));
    return {
      counters: [
        page.of(REQUESTS, code, component, dryRun, ...route),
        this.#released.of(RELEASED.requests, verb, resource, code),
        ...(isTerminated ? [page.of(TERMINATIONS, code, component, ...route)] : []),
      ],
      durations: [
        page.of(DURATION, component, dryRun, ...route),
        ...(verb === 'watch' ? [] : [this.#released.of(RELEASED.duration, verb)]),
      ],
      sli: page.of(SLI_DURATION, component, ...route),
    };
  }

  #markDeprecated(path: ResourcePath | undefined): void {
    if (path === undefined) return;
    const { group, version, plural, subresource = '' } = path;
    const serving = this.#catalog.find(group, version, plural);
    const warning = serving?.served?.deprecated ?? serving?.kind.deprecated;
    if (warning === undefined) return;
    const [, removedIn = ''] = /unavailable in v(\d+\.\d+)/.exec(warning) ?? [];
    this.#page.of(DEPRECATED, group, removedIn, plural, subresource, version).value = 1;
  }
}

function knownPath({ resource, path }: RouteLabels): ResourcePath | undefined {
  return resource === 'unknown' ? undefined : path;
}

/** The values of the labels ROUTE. */
function routeOf(asked: Request, labels: RouteLabels): readonly string[] {
  const path = knownPath(labels);
  let verb = VERBS.get(labels.verb) ?? 'other';
  if (path === undefined) return ['', '', '', NAMED_PATH.exec(asked.path)?.[1] ?? '', verb, ''];
  const { subresource = '' } = path;
  if (CONNECTS.has(subresource)) verb = 'CONNECT';
  else if (verb === 'PATCH' && isApply(asked)) verb = 'APPLY';
  return [path.group, path.plural, scopeOf(path, verb), subresource, verb, path.version];
}

function isApply({ request }: Request): boolean {
  return request.headers['content-type']?.startsWith('application/apply-patch') === true;
}

function scopeOf({ name, namespace }: ResourcePath, verb: string): string {
  if (name !== undefined || verb === 'POST') return 'resource';
  return namespace === undefined ? 'cluster' : 'namespace';
}
