/** Performs one probe: exec, HTTP, TCP or gRPC, from the node's own network to the pod. */

import { withDeadline } from '../../../../src/lib/async.ts';
import { hasCode, messageOf, SkeinError } from '../../../../src/lib/errors.ts';
import { joinHostPort } from '../../../../src/lib/ip.ts';
import { KUBERNETES_VERSION } from '../../../../src/lib/version.ts';
import type { HTTPGetAction, Probe } from '../../../common/kinds.ts';
import { expand } from '../common/downward-api.ts';
import { type HookTarget, podIPOf, portNumber } from '../containers/hooks.ts';
import { type HttpTarget, httpGet, httpTarget, SPEAKS_TLS, urlOf } from '../containers/http-get.ts';
import type { PodServices } from '../deps.ts';
import type { CheckResult } from '../state/containers.ts';
import { checkGrpc } from './grpc.ts';
import { timeoutMs } from './thresholds.ts';

const USER_AGENT = `kube-probe/${KUBERNETES_VERSION.major}.${KUBERNETES_VERSION.minor}`;
const REDIRECTS_MAX = 10;
/** The answers of Go, nginx, Apache and Tomcat to plain HTTP at a port with TLS. */
const ASKS_FOR_TLS = /HTTP request (to an|was sent to) HTTPS|to an SSL-enabled|requires TLS/;

/** The result of one probe; never rejects unless `signal` fires. */
export async function check(
  services: PodServices,
  target: HookTarget,
  probe: Probe,
  signal: AbortSignal,
): Promise<CheckResult> {
  const deadlineMs = timeoutMs(probe);
  try {
    return await withDeadline((inner) => perform(services, target, probe, inner), {
      deadlineMs,
      clock: services.clock,
      what: 'the probe',
      signal,
    });
  } catch (error) {
    if (signal.aborted) throw error;
    return hasCode(error, 'deadline-exceeded')
      ? { kind: 'failure', message: timeoutText(services, target, probe) }
      : { kind: 'error', message: messageOf(error) };
  }
}

async function perform(
  services: PodServices,
  target: HookTarget,
  probe: Probe,
  signal: AbortSignal,
): Promise<CheckResult> {
  const { exec, httpGet: get, tcpSocket, grpc } = probe;
  if (exec) {
    // As upstream, valueFrom is not resolved here.
    const env = new Map(target.spec.env?.map(({ name, value = '' }) => [name, value]));
    const command = (exec.command ?? []).map((word) => expand(word, (name) => env.get(name)));
    const options = { isProbe: true };
    const { exitCode, output } = await services.runtime.execSync(
      target.id,
      command,
      options,
      signal,
    );
    return { kind: exitCode === 0 ? 'success' : 'failure', message: output };
  }
  if (get) return checkHttp(httpTargetOf(services, target, get), signal);
  if (tcpSocket) {
    const host = tcpSocket.host || podIPOf(services, target);
    return checkTcp(services, host, required(target, tcpSocket.port), signal);
  }
  if (grpc) {
    const host = podIPOf(services, target);
    return checkGrpc({ host, port: grpc.port, service: grpc.service ?? '' }, signal);
  }
  return { kind: 'failure', message: 'missing probe handler' };
}

async function checkHttp(target: HttpTarget, signal: AbortSignal): Promise<CheckResult> {
  let where = target;
  for (let hop = 0; hop <= REDIRECTS_MAX; hop++) {
    const answer = await httpGet(where, { userAgent: USER_AGENT, signal });
    if (answer.kind === 'failed') return { kind: 'failure', message: answer.message };
    const { status, body, location } = answer;
    const redirects = status >= 300 && status < 400 && location !== undefined;
    const next = redirects ? redirected(where, location) : undefined;
    if (next === undefined) {
      if (status >= 300 && status < 400) {
        const message = `Probe terminated redirects, Response body: ${body}`;
        return { kind: 'success', message, warns: true };
      }
      if (status >= 200 && status < 300) return { kind: 'success', message: body };
      const hint = status === 400 && ASKS_FOR_TLS.test(body) ? ` (${SPEAKS_TLS})` : '';
      return { kind: 'failure', message: `HTTP probe failed with statuscode: ${status}${hint}` };
    }
    where = next;
  }
  return {
    kind: 'failure',
    message: `Get "${urlOf(where)}": stopped after ${REDIRECTS_MAX} redirects`,
  };
}

/** The target of a same-host redirect; undefined for another host, which counts as success. */
function redirected(from: HttpTarget, location: string): HttpTarget | undefined {
  const url = URL.parse(location, urlOf(from));
  if (url === null || url.hostname.replace(/^\[|\]$/g, '') !== from.host) return undefined;
  const scheme = url.protocol === 'https:' ? 'HTTPS' : 'HTTP';
  const port = Number(url.port) || (scheme === 'HTTPS' ? 443 : 80);
  return { ...from, scheme, port, path: url.pathname + url.search };
}

async function checkTcp(
  services: PodServices,
  host: string,
  port: number,
  signal: AbortSignal,
): Promise<CheckResult> {
  try {
    const connection = await services.dialer.connect(host, port, signal);
    connection.abort();
    return { kind: 'success', message: '' };
  } catch (error) {
    return { kind: 'failure', message: messageOf(error) };
  }
}

function httpTargetOf(services: PodServices, target: HookTarget, get: HTTPGetAction): HttpTarget {
  const podIP = podIPOf(services, target);
  return httpTarget(get, { podIP, port: required(target, get.port) });
}

function required(target: HookTarget, port: number | string): number {
  const number = portNumber(target.spec, port);
  if (number === undefined) {
    throw new SkeinError('config-invalid', `couldn't find port: "${port}"`);
  }
  return number;
}

function timeoutText(services: PodServices, target: HookTarget, probe: Probe): string {
  const seconds = timeoutMs(probe) / 1000;
  const { exec, httpGet: get, tcpSocket, grpc } = probe;
  if (exec) {
    return `command timed out: "${(exec.command ?? []).join(' ')}" timed out after ${seconds}s`;
  }
  if (get) {
    const url = urlOf(httpTargetOf(services, target, get));
    return `Get "${url}": context deadline exceeded (Client.Timeout exceeded while awaiting headers)`;
  }
  const host = tcpSocket?.host || podIPOf(services, target);
  const port = tcpSocket?.port ?? grpc?.port ?? '';
  if (grpc)
    return `timeout: failed to connect service "${joinHostPort(host, port)}" within ${seconds}s`;
  return `dial tcp ${joinHostPort(host, port)}: i/o timeout`;
}
