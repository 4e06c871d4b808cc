/** Serves the subresource `why` and the paths below /skein/v1; loaded at the first request. */

import { once } from 'node:events';
import { refusal } from '../../api/auth/authorizer.ts';
import { unknownPath } from '../../api/http/errors.ts';
import { type Exchange, observerOf } from '../../api/http/exchange.ts';
import type { Query } from '../../api/http/query.ts';
import { commonHeaders, send } from '../../api/http/respond.ts';
import type { ServerParts, WhyTarget } from '../../api/server/diagnostic-routes.ts';
import { badRequest, failure, notFound, subjectOf, wrongMethod } from '../../api/status.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { countOutages } from '../outages.ts';
import type { Answers, Period, RouteHandler, RouteSources } from '../types.ts';
import { withVisibleHealth } from '../visible-health.ts';
import { accessOf, describeRef } from './access.ts';
import { heartbeats } from './heartbeat.ts';

type Components = ServerParts & RouteSources;

const JSON_TYPE = 'application/json';
const RFC_3339 = /^\d{4}-\d\d-\d\dT[\d:.]+(Z|[+-]\d\d:\d\d)$/;
const BELOW_ROOT = /^\/skein\/v1\/([^/]+)\/?(.*)$/;

/** Serves `<object>/why` to a user who may get the object. Rejects with ApiError. */
export async function serveWhy(
  components: Components,
  exchange: Exchange,
  { path, serving }: WhyTarget,
): Promise<void> {
  const { group, version, kind, namespaced } = serving.kind;
  const { namespace, name } = path;
  const isObject = namespaced === (namespace !== undefined) && serving.only === undefined;
  if (!isObject || name === undefined || path.rest !== undefined) throw unknownPath();
  if (exchange.request.method !== 'GET' || path.watchPrefix) throw wrongMethod();
  const apiVersion = group === '' ? version : `${group}/${version}`;
  const object = { apiVersion, kind, ...(namespace === undefined ? {} : { namespace }), name };
  const answers = await components.answers();
  const access = accessOf(components, exchange.user);
  const explanation = await access.settle(() => answers.explain(object, access));
  if (explanation === undefined) throw notFound(subjectOf(serving), name);
  await sendJson(exchange, explanation);
}

/**
 * Serves a path below /skein/v1 to any authenticated user: no role names these paths, the answers
 * are filtered instead. Rejects with ApiError.
 */
export async function servePath(components: Components, exchange: Exchange): Promise<void> {
  const { answers } = components;
  const { user, path, query, signal, request } = exchange;
  const allowed = !user.groups.includes('system:unauthenticated');
  exchange.annotate?.('authorization.k8s.io/decision', allowed ? 'allow' : 'forbid');
  if (!allowed) throw refusal({ user, verb: 'get', path }, { allowed, reason: '' });
  if (request.method !== 'GET') throw wrongMethod();
  await components.catalog.pending;
  const access = accessOf(components, user);
  const [, name = '', rest = ''] = BELOW_ROOT.exec(path) ?? [];
  if (name === 'heartbeat' && rest === '') {
    return sendEach(exchange, heartbeats(components, signal));
  }
  if (name === 'overview' && rest === '') {
    const feed = await answers();
    if (query.flag('watch'))
      return sendEach(exchange, feed.overviews(access, signal, { isSingle: false }));
    const first = () => firstOf(feed.overviews(access, signal, { isSingle: true }), signal);
    return send(exchange.response, 200, JSON_TYPE, [await access.settle(first)]);
  }
  const asked = { rest, query, access, signal };
  return sendJson(exchange, await access.settle(() => answerPath(components, name, asked)));
}

/** The value at a path that is no stream; `name` is its first segment. */
async function answerPath(
  { answers, handlers }: Components,
  name: string,
  request: Parameters<RouteHandler>[0],
): Promise<unknown> {
  const { rest, query, access, signal } = request;
  if (name === 'leader' && rest === 'why') {
    // The whole answer is about nodes, so it cannot be filtered.
    access.require('get', { group: '', resource: 'nodes' });
    return (await answers()).explainLeader();
  }
  if (name === 'status' && rest === '') {
    access.require('list', { group: '', resource: 'nodes' });
    const counts = query.flag('check') && { outageCounts: await countOutages(await answers()) };
    const status = (await answers()).status();
    return { ...withVisibleHealth(status, access), ...counts };
  }
  if (name === 'paths' && rest === '') {
    access.require('list', { group: '', resource: 'nodes' });
    return (await answers()).paths(query.text('node')).catch(asBadRequest);
  }
  if (name === 'what-if' && rest === '') {
    access.require('list', { group: '', resource: 'nodes' });
    return (await answers()).whatIf(query.text('node'), access, signal).catch(asBadRequest);
  }
  if (name === 'why' && (rest === 'object' || rest === 'connection')) {
    return answerWhy(await answers(), request).catch(asBadRequest);
  }
  if (name === 'why' && rest === 'ended') {
    const period = periodOf(query);
    const { namespace } = period;
    access.require('get', { group: '', resource: 'pods', subresource: 'log', namespace });
    return (await answers()).ended(period);
  }
  if (name === 'journal' && rest === '') {
    return { entries: await (await answers()).journal(periodOf(query), access) };
  }
  if (name === 'volumes') {
    access.require('get', { group: 'skein.io', resource: 'replicatedvolumes', name: rest });
    const report = (await answers()).volume(rest);
    if (report === undefined) throw unknownPath();
    return report;
  }
  const handler = Object.hasOwn(handlers, name) ? handlers[name] : undefined;
  if (handler === undefined) throw unknownPath();
  return handler(request);
}

/** The questions of `skein why` that name no path of the API. */
async function answerWhy(
  answers: Answers,
  { rest, query, access }: Omit<Parameters<RouteHandler>[0], 'signal'>,
): Promise<object> {
  if (rest === 'connection')
    return answers.explainConnection({ from: query.text('from'), to: query.text('to') }, access);
  const [kind, namespace, name] = ['kind', 'namespace', 'name'].map((one) => query.text(one));
  const object = answers.resolve({ kind, namespace, name });
  if (!access.mayRead(object))
    throw failure(403, 'Forbidden', `you may not get the ${describeRef(object)}`);
  const explanation = await answers.explainWithDeadPod(object, access);
  if (explanation !== undefined) return explanation;
  throw failure(404, 'NotFound', `there is no ${describeRef(object)}`);
}

function periodOf(query: Query): Period {
  const timeOf = (name: string) => {
    const text = query.text(name);
    if (text === undefined) return undefined;
    if (RFC_3339.test(text) && !Number.isNaN(Date.parse(text))) return new Date(text).toISOString();
    throw badRequest(`${name}: expected a time such as 2027-01-05T03:00:00Z, got "${text}"`);
  };
  const [namespace, sinceTime] = [query.text('namespace'), timeOf('sinceTime')];
  if (namespace === undefined || sinceTime === undefined)
    throw badRequest('the parameters "namespace" and "sinceTime" are required');
  return { namespace, sinceTime, untilTime: timeOf('untilTime') };
}

function asBadRequest(error: unknown): never {
  throw hasCode(error, 'config-invalid') ? badRequest(messageOf(error)) : error;
}

async function sendJson({ response, warnings }: Exchange, value: unknown): Promise<void> {
  await send(response, 200, JSON_TYPE, [Buffer.from(`${JSON.stringify(value)}\n`)], warnings);
}

async function firstOf(lines: AsyncIterable<Buffer>, signal: AbortSignal): Promise<Buffer> {
  for await (const line of lines) return line;
  throw signal.reason;
}

/**
 * Streams lines. The next line is taken only when the response's buffer has room, so a slow reader
 * skips intermediate states.
 */
async function sendEach(exchange: Exchange, lines: AsyncIterable<Buffer>): Promise<void> {
  const { response, signal } = exchange;
  exchange.withoutDeadline();
  response.writeHead(200, commonHeaders(response, JSON_TYPE));
  response.flushHeaders();
  observerOf(response)?.onBegun(200);
  exchange.begun?.();
  for await (const line of lines) {
    if (response.write(line)) continue;
    try {
      await once(response, 'drain', { signal });
    } catch {
      return void response.destroy();
    }
  }
  response.end();
}
