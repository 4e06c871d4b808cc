/**
 * Makes the proxies answer HTTP-01 challenges (RFC 8555, 8.3). Pure.
 *
 * An answer is the token from the path and the thumbprint of the account's key, so one rule serves all
 * orders of a host. A proxy whose node is cut off, or whose Skein process is down, still answers.
 */

import { formatKey } from '../../../../src/client/keys.ts';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { isChallenge } from '../merge.ts';
import type { Condition, Rule, Socket, VirtualHost } from '../model.ts';
import { CHALLENGES } from '../model.ts';
import { widerHosts } from '../precedence.ts';
import type { RoutingView } from '../translation.ts';
import { CHALLENGE_PORT, TLS_CERTIFICATE_KIND } from './names.ts';
import type { SecretRequest } from './secret-requests.ts';

/** What the proxies read of a TLSCertificate. */
type Challenged = {
  readonly status?: {
    readonly http01?: { readonly thumbprint: string; readonly hosts: readonly string[] };
  };
};

/** The sockets, with a rule for each host whose TLSCertificate is proven by HTTP. */
export function* withChallengeAnswers(
  sockets: readonly Socket[],
  requests: readonly SecretRequest[],
  view: RoutingView,
): Steps<Socket[]> {
  const byService = Map.groupBy(requests, ({ ingressService }) => ingressService);
  const all: Socket[] = [];
  for (const socket of sockets) {
    const own = socket.port === CHALLENGE_PORT && byService.get(socket.ingressService);
    if (!own || socket.protocol !== 'HTTP') all.push(socket);
    else
      all.push({ ...socket, hosts: yield* withAnswers(socket.hosts, yield* answersOf(own, view)) });
  }
  return all;
}

/**
 * Returns the answering rule for each host. A host in a TLSCertificate's status counts only if it
 * was also requested, since a namespace's administrator might write that status.
 */
function* answersOf(
  requests: readonly SecretRequest[],
  view: RoutingView,
): Steps<Map<string, Rule>> {
  const answers = new Map<string, Rule>();
  for (const { secret, hosts } of requests) {
    yield;
    const certificate = view.get(TLS_CERTIFICATE_KIND, secret) as Challenged | undefined;
    const http01 = certificate?.status?.http01;
    for (const { name, objection } of hosts) {
      if (!http01?.hosts.includes(name) || objection?.isBinding || answers.has(name)) continue;
      answers.set(name, {
        source: `${TLS_CERTIFICATE_KIND}/${formatKey(secret)}`,
        path: { type: 'prefix', value: CHALLENGES },
        conditions: [],
        filters: [],
        action: { type: 'key-authorization', thumbprint: http01.thumbprint },
      });
    }
  }
  return answers;
}

/**
 * Inserts each answer before all rules except those of cert-manager's solvers. If a wider host
 * serves the name, the answer goes into that host's rules, so that the name's other requests are
 * still served there.
 */
function* withAnswers(
  hosts: readonly VirtualHost[],
  answers: ReadonlyMap<string, Rule>,
): Steps<VirtualHost[]> {
  const byName = new Map(hosts.map((host) => [host.name, host]));
  for (const [host, answer] of answers) {
    const name = widerHosts(host).find((pattern) => byName.has(pattern)) ?? host;
    const rules = byName.get(name)?.rules ?? [];
    const place = rules.findIndex((rule) => !isChallenge(rule));
    const rule = name === host ? answer : { ...answer, conditions: [hostCondition(host)] };
    byName.set(name, { name, rules: rules.toSpliced(place < 0 ? rules.length : place, 0, rule) });
    if (endsStep()) yield;
  }
  return [...byName.values()];
}

function hostCondition(host: string): Condition {
  const value = `^${host.replace(/[.*]/g, '\\$&')}(:${CHALLENGE_PORT})?$`;
  return { on: 'header', name: 'host', match: { type: 'regex', value } };
}
