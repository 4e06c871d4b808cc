/**
 * Wraps calls of acme-client with the issuer's CA bundle and a deadline, and turns errors into
 * Faults that keep the server's explanation.
 *
 * The library shares one axios instance among all its clients, whose interceptors are replaced
 * here. The default ones sleep through Retry-After in memory, so the next leader would not know of
 * the wait, and they reduce a problem document to its text.
 */

import 'reflect-metadata';
import { AsyncLocalStorage } from 'node:async_hooks';
import { Agent } from 'node:https';
import acme from 'acme-client';
import { withDeadline } from '../../../../lib/async.ts';
import type { Clock } from '../../../../lib/clock.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import { InvariantError } from '../../../../lib/invariant.ts';
import { Fault, retryAfterMs } from '../common/faults.ts';
import type { AcmeSetup } from '../common/issuer-setup.ts';

export type Session = {
  readonly client: acme.Client;
  /** Also fires at the deadline. */
  readonly signal: AbortSignal;
  /** The longest Retry-After of the answers so far. */
  retryAfterMs: number;
};

/** An ACME problem document (RFC 8555, 6.7). */
export type Problem = { readonly type?: unknown; readonly detail?: unknown };

type Deps = { readonly clock: Clock; readonly signal: AbortSignal };
type Scope = Session & { readonly clock: Clock; readonly origin: string; readonly agent: Agent };

/** Shorter than a reconciliation's deadline, which leaves time to record the fault. */
const SESSION_MS_MAX = 90_000;
const RESPONSE_BYTES_MAX = 256 * 1024;
const CONNECTIONS_MAX = 4;
/** The wait after a rate-limit error without a Retry-After header. */
const RATE_LIMIT_MS = 3_600_000;
const DETAIL_CHARACTERS_MAX = 500;
const ERROR_PREFIX = 'urn:ietf:params:acme:error:';

const scopes = new AsyncLocalStorage<Scope>();
const { request, response } = acme.axios.interceptors;
request.clear();
response.clear();

request.use((config) => {
  const { origin, agent: httpsAgent, signal } = scopes.getStore() as Scope;
  if (URL.parse(config.url ?? '')?.origin !== origin) {
    const message = `The ACME server refers to ${config.url}, which is not at ${origin}; set spec.acme.server to the name that the server uses for itself`;
    throw new Fault('ServerRefused', message, { endsOrder: true });
  }
  // axios's own proxy support is off, because the agent already honors HTTPS_PROXY and NO_PROXY.
  return {
    ...config,
    httpsAgent,
    signal,
    proxy: false,
    maxRedirects: 0,
    maxContentLength: RESPONSE_BYTES_MAX,
  };
});

response.use((answer) => {
  const scope = scopes.getStore() as Scope;
  const { status, headers, data } = answer;
  const waitMs = retryAfterMs(
    headers['retry-after'],
    Date.parse(headers['date']) || scope.clock.nowMs(),
  );
  scope.retryAfterMs = Math.max(scope.retryAfterMs, waitMs);
  // badNonce is passed through, because the library then retries with a fresh nonce.
  if (status < 300 || data?.type === `${ERROR_PREFIX}badNonce`) return answer;
  throw refusalOf(status, data ?? {}, waitMs);
});

/** Runs `work`. Whatever goes wrong with the server becomes a Fault, or deadline-exceeded. */
export async function withSession<T>(
  setup: AcmeSetup,
  { clock, signal }: Deps,
  work: (session: Session) => Promise<T>,
): Promise<T> {
  const { spec, keyPem, account, binding } = setup;
  const client = new acme.Client({
    directoryUrl: spec.server,
    accountKey: keyPem,
    ...(account && { accountUrl: account }),
    ...(binding && { externalAccountBinding: binding }),
  });
  const agent = new Agent({
    keepAlive: true,
    maxSockets: CONNECTIONS_MAX,
    proxyEnv: process.env,
    ca: spec.caBundle,
  });
  const run = (signal: AbortSignal): Promise<T> => {
    const scope = {
      client,
      signal,
      retryAfterMs: 0,
      clock,
      origin: new URL(spec.server).origin,
      agent,
    };
    return scopes.run(scope, work, scope);
  };
  try {
    return await withDeadline(run, {
      deadlineMs: SESSION_MS_MAX,
      clock,
      what: `The exchange with ${spec.server}`,
      signal,
    });
  } catch (error) {
    if (error instanceof SkeinError || error instanceof InvariantError) throw error;
    const remedy = "check the uplink, the clock, and the issuer's server and caBundle";
    throw new Fault(
      'ServerUnreachable',
      `${spec.server} gave no usable answer (${messageOf(error)}); ${remedy}`,
    );
  } finally {
    agent.destroy();
  }
}

/** Registers the key, or updates its account, and resolves with the account's URL. */
export function register(setup: AcmeSetup, deps: Deps): Promise<string> {
  return withSession(setup, deps, async ({ client }) => {
    const { email } = setup.spec;
    await client.createAccount({
      termsOfServiceAgreed: true,
      contact: email ? [`mailto:${email}`] : [],
    });
    return client.getAccountUrl();
  });
}

/** Formats a problem document, for example as `connection: Timeout during connect`. */
export function describeProblem({ type, detail }: Problem = {}): string {
  const texts = [type, detail].filter((text) => typeof text === 'string');
  return (
    texts.join(': ').replace(ERROR_PREFIX, '').slice(0, DETAIL_CHARACTERS_MAX) || 'no reason given'
  );
}

function refusalOf(status: number, problem: Problem, retryAfterMs: number): Fault {
  const said = `The ACME server answered ${status} (${describeProblem(problem)})`;
  if (status === 429 || problem.type === `${ERROR_PREFIX}rateLimited`)
    return new Fault('RateLimited', `${said}; wait for the limit to end`, {
      retryAfterMs: retryAfterMs || RATE_LIMIT_MS,
    });
  if (status >= 500)
    return new Fault('ServerUnreachable', `${said}; wait for it to recover`, { retryAfterMs });
  const options = { endsOrder: true, retryAfterMs };
  if (problem.type === `${ERROR_PREFIX}accountDoesNotExist`)
    return new Fault('AccountLost', `${said}; the key is registered again`, options);
  return new Fault('ServerRefused', `${said}; correct the hosts or the issuer's settings`, options);
}
