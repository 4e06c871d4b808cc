/**
 * Applies flow control to requests: classifies them, estimates their seats, and adds the headers
 * with flow schema and priority level.
 */

import type { ServerResponse } from 'node:http';
import type { ResourceKind } from '../../resources/types.ts';
import type { Attributes } from '../auth/authorizer.ts';
import type { FlowControl, Pass } from '../flow-control/flow-control.ts';
import type { StoredAs, WorkEstimator } from '../flow-control/work-estimate.ts';
import type { Exchange } from '../http/exchange.ts';
import { listOptions } from '../http/query.ts';
import { markFlow } from '../http/respond.ts';

type ResourceRequest = Extract<Attributes, { resource: string }>;
type PathRequest = Extract<Attributes, { path: string }>;

const LONG_RUNNING: ReadonlySet<string> = new Set([
  'attach',
  'exec',
  'log',
  'portforward',
  'proxy',
]);

/**
 * True for requests such as exec, log and proxy. They have no time limit, so they take no flow
 * control seats. A watch is not included: it holds seats, but only while it starts.
 */
export function isLongRunning({ subresource }: Pick<ResourceRequest, 'subresource'>): boolean {
  return subresource !== '' && LONG_RUNNING.has(subresource);
}

/** Flow control of one server's requests. */
export class FlowGate {
  readonly #control: FlowControl;
  readonly #estimator: WorkEstimator;

  constructor(control: FlowControl, estimator: WorkEstimator) {
    this.#control = control;
    this.#estimator = estimator;
  }

  /** Adds the headers of the request's flow to its response, without taking seats. */
  mark(response: ServerResponse, request: PathRequest): void {
    markFlow(response, this.#control.classify(request).headers);
  }

  /** Takes seats for a non-resource request. May reject with 429. */
  enterPath(exchange: Exchange, request: PathRequest): Pass | Promise<Pass> {
    return this.#enter(exchange, request, () => 1);
  }

  /**
   * Takes seats for a request for objects of `kind` (undefined: unknown resource). May reject with
   * 429.
   */
  enterResource(
    exchange: Exchange,
    request: ResourceRequest,
    kind: ResourceKind | undefined,
  ): Pass | Promise<Pass> {
    return this.#enter(exchange, request, (nominalSeats) => {
      if (kind === undefined) return 1;
      const query = () => {
        const { limit = 0, labelSelector, fieldSelector } = listOptions(exchange.query);
        return { limit, hasSelector: (labelSelector ?? fieldSelector) !== undefined };
      };
      return this.#estimator.seats(request, kind, { query, nominalSeats });
    });
  }

  /**
   * Registers a watch with the work estimator while `run` is pending. Writes to watched objects are
   * estimated to cost more seats.
   */
  async watching(
    kind: StoredAs | undefined,
    namespace: string,
    run: () => Promise<void>,
  ): Promise<void> {
    const forget = kind === undefined ? undefined : this.#estimator.addWatch(kind, namespace);
    try {
      await run();
    } finally {
      forget?.();
    }
  }

  #enter(
    exchange: Exchange,
    request: Attributes,
    seatsOf: (nominalSeats: number) => number,
  ): Pass | Promise<Pass> {
    const flow = this.#control.classify(request);
    markFlow(exchange.response, flow.headers);
    const { level } = flow;
    if (level !== undefined) exchange.underFlowControl();
    const seats = level === undefined ? 1 : seatsOf(level.nominalSeats);
    const entered = this.#control.enter(flow, seats, exchange.signal);
    if (entered instanceof Promise) exchange.waits?.exclude(entered);
    return entered;
  }
}
