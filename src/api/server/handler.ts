/**
 * The life of one request: limits, public paths, authentication, impersonation, then the router;
 * every error becomes a Status. Nothing thrown here reaches the process.
 */

import type { ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import type { Clock } from '../../lib/clock.ts';
import type { Logger } from '../../lib/logger.ts';
import type { AuditLog, AuditTrail } from '../audit/audit-log.ts';
import type { Authenticator } from '../auth/authenticator.ts';
import type { Authorizer } from '../auth/authorizer.ts';
import { asksToImpersonate, impersonate } from '../auth/impersonation.ts';
import { vouchedOf } from '../auth/vouched.ts';
import type { ConsoleGate } from '../console/gate.ts';
import { versionInfo } from '../discovery/version.ts';
import { tooManyRequests, unauthorized } from '../http/errors.ts';
import type { Exchange } from '../http/exchange.ts';
import { type HealthCheck, healthPath, serveHealth } from '../http/health.ts';
import type { Handler } from '../http/listener.ts';
import { Query } from '../http/query.ts';
import { sendStatus, sendValue } from '../http/respond.ts';
import type { RequestMetrics, RouteLabels } from '../metrics/request-metrics.ts';
import { describeRefusal, type Refuse } from '../refusal-log.ts';
import { confineToSite } from '../sites/site-route.ts';
import { badRequest, failure, toApiError, wrongMethod } from '../status.ts';
import type { HttpRequest, UserInfo } from '../types.ts';
import { attributesOf, methodVerb } from './attributes.ts';
import { deadlineOf } from './deadline.ts';
import type { FlowGate } from './flow-gate.ts';
import { type RequestLimits, RequestsInProgress } from './in-progress.ts';
import type { Router } from './router.ts';

export type HandlerComponents = {
  readonly router: Router;
  readonly flows: Pick<FlowGate, 'mark'>;
  readonly authenticator: Authenticator;
  /** Authorizes impersonation. */
  readonly authorizer: Authorizer;
  readonly health: readonly HealthCheck[];
  /** Absent: no audit log. */
  readonly audit?: AuditLog | undefined;
  /** Absent: no console. */
  readonly console?: ConsoleGate | undefined;
  readonly logger: Logger;
  readonly metrics: RequestMetrics;
  readonly clock: Clock;
};

export type HandlerOptions = RequestLimits & { readonly skeinVersion: string };

type IncomingRequest = Pick<Exchange, 'request' | 'response' | 'path' | 'query'>;
type OpenPath = (
  asked: IncomingRequest,
  sender: UserInfo,
  trail: AuditTrail | undefined,
) => void | Promise<void>;

/** The audit annotation that says why a login is refused, as `authorization.k8s.io/reason` does. */
const REFUSAL_ANNOTATION = 'authentication.skein.io/reason';
const STALE_LINK =
  'this link has expired or is for another port; open the port from the console again';

/** Handles requests and upgrades of one server. */
export class RequestHandler implements Handler {
  readonly #components: HandlerComponents;
  readonly #options: HandlerOptions;
  readonly #version: object;
  readonly #inProgress: RequestsInProgress;

  constructor(components: HandlerComponents, options: HandlerOptions) {
    this.#components = components;
    this.#options = options;
    this.#version = versionInfo(options.skeinVersion);
    this.#inProgress = new RequestsInProgress(components.clock, options);
  }

  close(): void {
    this.#inProgress.close();
  }

  cut(): void {
    this.#inProgress.cut();
  }

  async handle(
    request: HttpRequest,
    response: ServerResponse,
    upgrade?: { readonly socket: Duplex; readonly head: Buffer },
  ): Promise<void> {
    confineToSite(request);
    // A request that a fleet's hub vouches for bypasses the console. Its user has a session at the
    // hub, and must not obtain a credential of this site.
    const gate = vouchedOf(request) ? undefined : this.#components.console;
    const link = gate?.takeLink(request);
    const { path, query } = splitUrl(request.url ?? '/');
    // Without a listener, a connection reset during the response would be an uncaught error.
    response.on('error', ignore);
    if (gate?.allowOrigin(request, response, link !== undefined)) return;
    const open = link === undefined ? this.#openPath(path) : undefined;
    const asked = { request, response, path, query };
    if (open !== undefined) return this.#serveOpen(asked, open);
    const warnings: string[] = [];
    const labels: RouteLabels = {
      verb: (request.method ?? '').toLowerCase(),
      resource: '',
      path: undefined,
    };
    const { metrics, logger } = this.#components;
    const timer = metrics.begin(asked);
    const inProgress = this.#inProgress;
    if (inProgress.isFull) {
      sendStatus(response, tooManyRequests().status);
      metrics.end(timer, asked, labels);
      return;
    }
    const deadline = deadlineOf(asked, this.#options.requestTimeoutMs);
    const slot = inProgress.begin(asked, timer.startMs, deadline.ms);
    let trail: AuditTrail | undefined;
    try {
      const sender = await this.#authenticate(asked, link);
      trail = this.#follow(asked, sender);
      if (deadline.refusal !== undefined) throw badRequest(deadline.refusal);
      if (sender === undefined && link !== undefined)
        throw failure(401, 'Unauthorized', STALE_LINK);
      if (sender === undefined) throw this.#refusal(request, warnings);
      requireAccess(request, warnings);
      const servedAs = this.#servedAs(sender, request);
      // While an authorization webhook decides on the impersonation, the webhook's own concurrency
      // limit applies, so the request stops counting toward `requestsMax`.
      if (servedAs instanceof Promise) inProgress.control(slot);
      const user = servedAs instanceof Promise ? await servedAs : servedAs;
      if (user !== sender) trail?.impersonates(user);
      const exchange: Exchange = {
        request,
        response,
        path,
        query,
        user,
        signal: slot.controller.signal,
        warnings,
        upgrade,
        link,
        annotate: trail?.annotate,
        waits: timer,
        withoutDeadline: () => {
          inProgress.lengthen(slot);
          metrics.lengthen(timer, asked, labels);
        },
        underFlowControl: () => inProgress.control(slot),
      };
      if (gate?.isOfSessions(path)) await gate.serveSessions(exchange);
      else await this.#components.router.route(exchange, labels);
    } catch (error) {
      this.#fail(error, response, labels, warnings);
    } finally {
      inProgress.end(slot);
      const elapsedMs = metrics.end(timer, asked, labels);
      const { verb, resource } = labels;
      logger.debug({ verb, resource, code: response.statusCode, elapsedMs }, 'request');
      this.#endAudit(request, trail);
    }
  }

  #authenticate({ request, path }: IncomingRequest, link: string | undefined) {
    const { authenticator, console: gate } = this.#components;
    if (gate !== undefined && link !== undefined) {
      authenticator.proxy?.removeHeaders(request);
      // A port link authenticates only the user it was made for, so impersonation is refused.
      const refuse: Refuse = (refusal) => authenticator.refuse(request, refusal);
      return asksToImpersonate(request)
        ? refuse({ problem: 'a request by a port link cannot impersonate' })
        : gate.userOfLink(link, path, refuse);
    }
    return gate?.isOfSessions(path)
      ? authenticator.authenticateAtOpenPath(request)
      : authenticator.authenticate(request);
  }

  /** Invalid credentials are refused on public paths, too, or they would go unnoticed. */
  async #serveOpen(asked: IncomingRequest, open: OpenPath): Promise<void> {
    const { request, response } = asked;
    const warnings: string[] = [];
    let trail: AuditTrail | undefined;
    try {
      const user = await this.#components.authenticator.authenticateAtOpenPath(request);
      trail = this.#follow(asked, user);
      const { refusal } = deadlineOf(asked, this.#options.requestTimeoutMs);
      if (refusal !== undefined) throw badRequest(refusal);
      if (user === undefined) throw this.#refusal(request, warnings);
      requireAccess(request, warnings);
      await open(asked, user, trail);
    } catch (error) {
      // This also catches the error when an identity provider does not answer.
      sendStatus(response, toApiError(error).status, warnings);
    }
    this.#endAudit(request, trail);
  }

  #endAudit(request: HttpRequest, trail: AuditTrail | undefined): void {
    if (trail === undefined) return;
    const refusal = this.#components.authenticator.refusalOf(request);
    if (refusal !== undefined) trail.annotate(REFUSAL_ANNOTATION, describeRefusal(refusal));
    void trail.end();
  }

  /**
   * Builds the 401 error. Its cause is also sent as a warning, because kubectl drops the message of
   * a 401 during discovery.
   */
  #refusal(request: IncomingRequest['request'], warnings: string[]) {
    const cause = this.#components.authenticator.explainRefusal(request);
    if (cause !== undefined) warnings.push(cause);
    return unauthorized(request.headers.authorization, cause);
  }

  /**
   * Starts the audit of the request, if the audit policy covers it. `user`: undefined for invalid
   * credentials.
   */
  #follow(asked: IncomingRequest, user: UserInfo | undefined): AuditTrail | undefined {
    const { audit } = this.#components;
    if (audit === undefined) return undefined;
    const { attributes, ...version } = attributesOf(asked);
    const { request, response } = asked;
    const audited = user === undefined ? attributes : { ...attributes, user };
    return audit.begin({ request, response, attributes: audited, ...version });
  }

  /** The handler of a public path, which is served regardless of load; undefined for all others. */
  #openPath(path: string): OpenPath | undefined {
    const health = healthPath(path);
    if (health !== undefined) {
      return (asked) => serveHealth(asked, health, this.#components.health);
    }
    const gate = this.#components.console;
    if (gate?.isStatic(path)) return (asked) => gate.serveStatic(asked);
    if (path !== '/version' && path !== '/version/') return undefined;
    return (asked, sender, trail) => this.#serveVersion(asked, sender, trail);
  }

  /**
   * The response names the flow of its user, as any other does. It takes no seat, because the
   * console reads a 429 here as a failed server, and the answer costs no more than a rejection.
   */
  async #serveVersion(
    { request, response, path }: IncomingRequest,
    sender: UserInfo,
    trail: AuditTrail | undefined,
  ): Promise<void> {
    const user = await this.#servedAs(sender, request);
    if (user !== sender) trail?.impersonates(user);
    const verb = methodVerb(request);
    this.#components.flows.mark(response, { user, verb, path });
    if (verb !== 'get') throw wrongMethod();
    sendValue(response, 200, this.#version);
  }

  #servedAs(sender: UserInfo, request: HttpRequest): UserInfo | Promise<UserInfo> {
    if (!asksToImpersonate(request)) return sender;
    return impersonate(request, sender, this.#components.authorizer);
  }

  #fail(
    error: unknown,
    response: ServerResponse,
    { verb, resource }: RouteLabels,
    warnings: readonly string[],
  ): void {
    const { status } = toApiError(error);
    if (status.code >= 500 && status.reason === 'InternalError') {
      this.#components.logger.error(
        { error, verb, resource },
        'a request failed inside the API server',
      );
    }
    // The deadline has sent its 504 already. A second status would close the connection, on which
    // the client may be sending its next request.
    if (response.writableEnded) return;
    sendStatus(response, status, warnings);
  }
}

/**
 * Throws 403 for a user of the hub whom this site refuses. The reason is also sent as a warning, as
 * it is for a 401.
 */
function requireAccess(request: HttpRequest, warnings: string[]): void {
  const refusal = vouchedOf(request)?.refusal;
  if (refusal === undefined) return;
  warnings.push(refusal);
  throw failure(403, 'Forbidden', refusal);
}

function splitUrl(url: string): Pick<Exchange, 'path' | 'query'> {
  const mark = url.indexOf('?');
  if (mark < 0) return { path: url, query: Query.none };
  return { path: url.slice(0, mark), query: new Query(url.slice(mark + 1)) };
}

function ignore(): void {}
