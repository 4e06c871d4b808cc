/**
 * The verbs over HTTP: method, query and body of a resource path become one call of ApiVerbs, and
 * its result is encoded in the negotiated representation.
 */

import type { Clock } from '../../lib/clock.ts';
import { isRecord } from '../../lib/is-record.ts';
import type { StoreReader } from '../../store/types.ts';
import type { Serving } from '../discovery/catalog.ts';
import { Answers } from '../http/answers.ts';
import { readBody } from '../http/body.ts';
import { badFieldsIn, decodeBody } from '../http/decode.ts';
import { decodePatch } from '../http/decode-patch.ts';
import { contextOf, type Exchange } from '../http/exchange.ts';
import { FrameCache } from '../http/frame-cache.ts';
import { ListBudget } from '../http/list-budget.ts';
import { bodyFormatOf, negotiate, patchTypeOf, type Representation } from '../http/negotiate.ts';
import type { ResourcePath } from '../http/path.ts';
import { messageOf } from '../http/protobuf-objects.ts';
import { deleteOptions, getOptions, listOptions, watchOptions } from '../http/query.ts';
import { SendBacklog } from '../http/send-backlog.ts';
import { streamWatch } from '../http/watch-stream.ts';
import { dryRunOfDelete, type WriteOptions, writeOptions } from '../http/write-options.ts';
import { prefixFor } from '../objects/keys.ts';
import { badRequest, wrongMethod } from '../status.ts';
import { includeObjectOf } from '../table/table.ts';
import type { ApiVerbs, Patch, RequestContext, Target, WatchHandle } from '../types.ts';

export type ResourceComponents = {
  readonly verbs: ApiVerbs;
  readonly store: Pick<StoreReader, 'changedAt' | 'count'>;
  readonly clock: Clock;
};

/** A request for a resource, as the router has authorized it. */
export type Route = {
  readonly path: ResourcePath;
  readonly serving: Serving;
  readonly verb: string;
  /**
   * Rejects with 403 unless the user may create the object. A server-side apply, and for some kinds
   * an update, creates a missing object, and calls this first.
   */
  readonly requireCreate: () => Promise<void>;
};

/** The verb for authorization. */
export function verbOf(exchange: Pick<Exchange, 'request' | 'query'>, path: ResourcePath): string {
  switch (exchange.request.method) {
    case 'GET':
    case 'HEAD':
      if (wantsWatch(exchange, path)) return 'watch';
      return path.name === undefined ? 'list' : 'get';
    case 'POST':
      return 'create';
    case 'PUT':
      return 'update';
    case 'PATCH':
      return 'patch';
    case 'DELETE':
      return path.name === undefined ? 'deletecollection' : 'delete';
    default:
      // A proxied request may use a method without a verb; the method in lower case is the verb
      // then.
      if (path.subresource === 'proxy') return (exchange.request.method ?? '').toLowerCase();
      throw wrongMethod();
  }
}

function wantsWatch(exchange: Pick<Exchange, 'query'>, path: ResourcePath): boolean {
  if (path.watchPrefix) return true;
  // A GET with a name is a get, even with `watch`: a client watches one object with a field
  // selector.
  return exchange.query.flag('watch') && path.name === undefined;
}

/** Serves resource paths. */
export class ResourceEndpoints {
  readonly #verbs: ApiVerbs;
  readonly #answers: Answers;
  readonly #clock: Clock;
  readonly #frames = new FrameCache();
  readonly #backlog: SendBacklog;
  readonly #watches = new Set<WatchHandle>();
  readonly #store: ResourceComponents['store'];
  readonly #lists: ListBudget;

  /** @param listBytesMax the memory of concurrent lists. Default: see `ListBudget`. */
  constructor(components: ResourceComponents, listBytesMax?: number) {
    this.#store = components.store;
    this.#lists = new ListBudget(components.clock, listBytesMax);
    this.#verbs = components.verbs;
    this.#answers = new Answers(components);
    this.#clock = components.clock;
    this.#backlog = new SendBacklog(components.clock);
  }

  /** Ends all watches without an error, so that their clients resume them. */
  endWatches(): void {
    for (const handle of this.#watches) handle.close();
  }

  /** Serves one authorized request. Rejects with ApiError. */
  async serve(exchange: Exchange, route: Route): Promise<void> {
    const { path, serving, verb } = route;
    const target = targetOf(path, serving);
    const representation = negotiate(exchange.request.headers.accept, {
      protobuf: messageOf(target) !== undefined,
      stream: verb === 'watch',
    });
    switch (verb) {
      case 'get': {
        const answer = await this.#verbs.get(
          contextOf(exchange),
          target,
          getOptions(exchange.query),
        );
        return this.#answers.sendObject(exchange, target, representation, answer);
      }
      case 'list':
        return this.#list(exchange, target, representation);
      case 'watch':
        return this.#watch(exchange, target, representation);
      case 'create':
      case 'update': {
        const { body, context } = await readObject(exchange, target, route);
        const answer = await this.#verbs[verb](context, target, body);
        return this.#answers.sendObject(exchange, target, representation, answer);
      }
      case 'patch': {
        const { patch, context } = await readPatch(exchange, route);
        const answer = await this.#verbs.patch(context, target, patch);
        return this.#answers.sendObject(exchange, target, representation, answer);
      }
      default:
        return this.#delete(exchange, target, representation, verb);
    }
  }

  async #list(exchange: Exchange, target: Target, representation: Representation) {
    const options = listOptions(exchange.query);
    const { limit = 0 } = options;
    const stored = this.#store.count(prefixFor(target));
    const entered = this.#lists.enter(exchange, limit > 0 ? Math.min(limit, stored) : stored);
    if (entered instanceof Promise) exchange.waits?.exclude(entered);
    const ticket = entered instanceof Promise ? await entered : entered;
    const answer = await this.#verbs.list(contextOf(exchange), target, options);
    const complete =
      options.labelSelector === undefined &&
      options.fieldSelector === undefined &&
      options.continueToken === undefined &&
      options.resourceVersionMatch !== 'Exact' &&
      answer.continueToken === undefined;
    return this.#answers.sendList(exchange, target, representation, { answer, complete, ticket });
  }

  async #watch(exchange: Exchange, target: Target, representation: Representation) {
    const options = watchOptions(exchange.query);
    const include = includeObjectOf(exchange.query.text('includeObject'));
    exchange.withoutDeadline();
    const handle = await this.#verbs.watch(contextOf(exchange), target, options);
    exchange.begun?.();
    const view = {
      target,
      representation,
      include,
      tableKind: this.#answers.tableKindOf(target),
      verbs: this.#verbs,
      clock: this.#clock,
      frames: this.#frames,
      protobuf: this.#answers.protobuf,
      backlog: this.#backlog,
    };
    this.#watches.add(handle);
    try {
      await streamWatch(exchange.response, handle, view, exchange);
    } finally {
      this.#watches.delete(handle);
    }
  }

  async #delete(
    exchange: Exchange,
    target: Target,
    representation: Representation,
    verb: string,
  ): Promise<void> {
    const { request, query } = exchange;
    const bytes = await readBody(request);
    let body: unknown;
    if (bytes.length > 0) {
      const format = bodyFormatOf(request.headers['content-type']);
      body = await decodeBody(bytes, format, {
        fieldValidation: 'Ignore',
        warnings: exchange.warnings,
      });
      requireDeleteOptions(body);
    }
    const options = deleteOptions(query, body, exchange.warnings);
    const dryRun = dryRunOfDelete([...query.all('dryRun'), ...dryRunIn(body)]);
    const context = { ...contextOf(exchange), dryRun };
    if (verb === 'delete') {
      const answer = await this.#verbs.delete(context, target, options);
      return this.#answers.sendObject(exchange, target, representation, answer);
    }
    const selection = listOptions(query);
    const answer = await this.#verbs.deleteCollection(context, target, options, selection);
    // The objects are deleted already, so the answer must not be refused: it enters without any.
    const listed = { answer, complete: false, ticket: await this.#lists.enter(exchange, 0) };
    return this.#answers.sendList(exchange, target, representation, listed);
  }
}

/** The body of a create or an update, and its RequestContext. */
async function readObject(exchange: Exchange, target: Target, { requireCreate }: Route) {
  const { request, query, warnings } = exchange;
  const format = bodyFormatOf(request.headers['content-type']);
  const options = writeOptions(query, request.method ?? '');
  const bytes = await readBody(request);
  const duplicates: string[] = [];
  const body = await decodeBody(bytes, format, {
    expected: target.kind.kind,
    fieldValidation: options.fieldValidation,
    warnings,
    // Duplicate fields are only checked for main resources.
    duplicates: target.subresource === undefined ? duplicates : undefined,
  });
  const inBodyOrder =
    format === 'json'
      ? (unknown: readonly string[]) => badFieldsIn(bytes.toString(), unknown)
      : undefined;
  const program = request.headers['user-agent'];
  const writing = { program, duplicates, inBodyOrder, requireCreate };
  return { body, context: writeContext(exchange, options, writing) };
}

/** The body of a patch, and its RequestContext. */
async function readPatch(exchange: Exchange, { requireCreate }: Route) {
  const { request, query, warnings } = exchange;
  const type = patchTypeOf(request.headers['content-type']);
  const options = writeOptions(query, request.method ?? '', type);
  const { fieldValidation, force } = options;
  const duplicates: string[] = [];
  const bytes = await readBody(request);
  const body = await decodePatch(bytes, type, { fieldValidation, warnings, duplicates });
  const patch: Patch = type === 'apply' ? { type, body, force } : { type, body };
  // An apply must name its manager.
  const program = type === 'apply' ? '' : request.headers['user-agent'];
  const writing = { program, duplicates, inBodyOrder: undefined, requireCreate };
  return { patch, context: writeContext(exchange, options, writing) };
}

type Writing = Required<Pick<RequestContext, 'duplicates' | 'inBodyOrder' | 'requireCreate'>> & {
  /** The User-Agent, which names the manager by default. */
  readonly program: string | undefined;
};

/**
 * Builds the context as one object literal without spreads, for speed: V8 defines each field that
 * follows a spread by a call into its runtime.
 */
function writeContext(
  { user, signal, warnings, waits, annotate }: Exchange,
  { dryRun, fieldManager, fieldValidation }: WriteOptions,
  { program, duplicates, inBodyOrder, requireCreate }: Writing,
): RequestContext {
  return {
    user,
    signal,
    warnings,
    waits,
    annotate,
    dryRun,
    fieldManager: fieldManager ?? managerOf(program),
    fieldValidation,
    duplicates,
    inBodyOrder,
    requireCreate,
  };
}

/** The values of `dryRun` in the body of a delete. */
function dryRunIn(body: unknown): readonly unknown[] {
  return isRecord(body) && Array.isArray(body['dryRun']) ? body['dryRun'] : [];
}

function targetOf(path: ResourcePath, { kind, served }: Serving): Target {
  return {
    kind,
    ...(served === undefined ? {} : { served }),
    ...(path.namespace === undefined ? {} : { namespace: path.namespace }),
    ...(path.name === undefined ? {} : { name: path.name }),
    ...(path.subresource === undefined ? {} : { subresource: path.subresource }),
  };
}

/** The product name of the User-Agent, as upstream. */
function managerOf(userAgent: string | undefined): string {
  return (userAgent ?? 'unknown').split('/')[0]?.slice(0, 128) ?? 'unknown';
}

/** Refuses a body of another kind, which was not meant as DeleteOptions. */
function requireDeleteOptions(body: unknown): void {
  const { kind = '' } = isRecord(body) ? body : { kind: typeof body };
  if (kind === '' || kind === 'DeleteOptions') return;
  const { apiVersion = 'v1' } = isRecord(body) ? body : {};
  throw badRequest(`no kind "${kind}" is registered for version "${apiVersion}"`);
}
