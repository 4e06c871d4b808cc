/** The filters of `auth-secret` and `auth-url`. */

import { isIP } from 'node:net';
import type { AuthUrl } from '../../../../src/resources/networking/ingress-annotation-values.ts';
import { outsideBackendOf } from '../external-names.ts';
import type { Backend, Filter } from '../model.ts';
import type { Unfit } from '../references.ts';
import { configureBackend, findPort, resolvePort, serviceOrItsName } from './backends.ts';
import { authHeadersOf } from './header-maps.ts';
import type { Host, Route } from './hosts.ts';
import { matchesPath, mostSpecificFirst, plainMatchOf } from './paths.ts';
import { findUsers, isKnownHash } from './secrets.ts';
import { isRestricted, referenceOf, type ServedIngress } from './served-ingress.ts';

/** The host whose rules are being built, and all hosts by name. */
export type HostContext = { readonly host: Host; readonly hosts: ReadonlyMap<string, Host> };

/** `name.namespace`, alone or before `.svc` and any cluster domain. */
const SERVICE_NAME = /^([a-z\d-]+)\.([a-z\d-]+)(\.svc(?:\..+)?)?$/;

/** The filters in order, or why the requests cannot be authenticated. */
export function authenticationOf(
  owner: ServedIngress,
  context: HostContext,
): readonly Filter[] | Unfit {
  const basic = basicAuthOf(owner);
  if ('problem' in basic) return { problem: `auth-secret: ${basic.problem}` };
  const external = externalAuthOf(owner, context);
  if ('problem' in external) return { problem: `auth-url: ${external.problem}` };
  if (basic.length === 0) return external;
  const suffices = owner.settings.satisfy === 'any' && external.length > 0;
  // The password is for the proxy: backends do not see it.
  const hide: Filter = { type: 'request-headers', set: [], add: [], remove: ['authorization'] };
  return [
    ...basic.map((filter) => (suffices ? { ...filter, suffices } : filter)),
    ...external,
    hide,
  ];
}

function basicAuthOf(owner: ServedIngress): readonly Filter[] | Unfit {
  const { settings, view } = owner;
  const key = referenceOf(owner, 'auth-secret');
  if (key === undefined && settings['auth-type'] === undefined) return [];
  if (key === undefined || settings['auth-type'] === undefined)
    return { problem: 'set both auth-type and auth-secret' };
  if ('problem' in key) return key;
  const found = findUsers(view, key, settings['auth-secret-type'] ?? 'auth-file');
  if ('problem' in found) return found;
  const unknown = found.users.filter(([, hash]) => !isKnownHash(hash)).length;
  if (unknown > 0)
    owner.warn(
      'InvalidAnnotation',
      `auth-secret: ${unknown} of its users cannot log in: hash their passwords with htpasswd, at a bcrypt cost of 12 at most`,
    );
  return [{ type: 'basic-auth', realm: settings['auth-realm'] ?? '', users: found.users }];
}

function externalAuthOf(owner: ServedIngress, context: HostContext): readonly Filter[] | Unfit {
  const {
    'auth-url': given,
    'auth-method': method,
    'auth-signin': signIn,
    'auth-signin-redirect-param': signInParameter,
    'auth-response-headers': names = [],
  } = owner.settings;
  if (given === undefined) return [];
  const url = { ...given, host: given.host.replaceAll('$namespace', owner.namespace) };
  const backend = findAuthBackend(owner, url, context);
  if ('problem' in backend) return backend;
  const headers = authHeadersOf(owner);
  if ('problem' in headers) return headers;
  const host = url.host === '$host' ? context.host.name.replace(/^\*\./, '') : url.host;
  return [
    {
      type: 'external-auth',
      backend,
      host: host || backend.service,
      uri: url.uri,
      responseHeaders: names.map((name) => name.toLowerCase()),
      ...(method && { method }),
      ...(headers.length > 0 && { headers }),
      ...(signIn && { signIn }),
      ...(signInParameter && { signInParameter }),
    },
  ];
}

/**
 * Finds the backend for `auth-url`. If the URL leads back to the proxy, the authentication request
 * goes directly to the backend that the proxy would choose for it.
 */
function findAuthBackend(
  owner: ServedIngress,
  url: AuthUrl,
  context: HostContext,
): Backend | Unfit {
  const isOwnHost = url.host === '$host' || url.host === context.host.name;
  const host = isOwnHost ? context.host : context.hosts.get(url.host);
  const [first] = url.uri;
  const path = (typeof first === 'string' ? first : '/').replace(/\?.*/, '');
  const matching = [...(host?.routes.values() ?? [])].filter(({ match }) =>
    matchesPath(match, path),
  );
  matching.sort((a, b) => mostSpecificFirst(a.match, b.match));
  // Follow another host's Ingress only if it is in the same namespace. Any namespace could create
  // an Ingress for the name of an external authentication server, and then admit anyone.
  if (!isOwnHost && matching[0]?.owner.namespace !== owner.namespace)
    return findService(owner, url);
  const route = matching.find((one) => isTrusted(one, owner, host?.name ?? ''));
  if (host !== undefined && (route === undefined || route.match.value === '/')) {
    const refused = host.refused.filter((one) =>
      matchesPath(plainMatchOf(one.path, one.owner), path),
    );
    const [stranger] = [...matching, ...refused].filter(
      (one) => one.owner.namespace !== owner.namespace,
    );
    const why = stranger && owner.owners.consent.whyNotGiven(stranger.owner.ingress, owner.ingress);
    if (why !== undefined && stranger !== route)
      owner.warn(
        'NotShared',
        `auth-url: ${stranger?.owner.source} is not asked for ${path}, since ${why}`,
      );
  }
  // Refuse a route that is itself restricted or rewritten. It may lead to the protected
  // application, which might answer 200 to anybody.
  if (!route?.backend || isRestricted(route.owner) || route.owner.settings['rewrite-target'])
    return { problem: `no Ingress without restrictions or rewrites serves ${host?.name}${path}` };
  const port = resolvePort(route.owner, route.backend);
  const backend = port && configureBackend(port, route.owner);
  return backend ?? { problem: `the backend of ${host?.name}${path} is invalid` };
}

/**
 * True if `owner` may use the route as its authentication server: one of the two namespaces owns
 * the host, or `owner` has consented. Sharing a host is not enough. Guests of the host's owner need
 * not trust each other, nor need namespaces with rules that have no host.
 */
function isTrusted({ owner: other }: Route, owner: ServedIngress, host: string): boolean {
  const holder = owner.owners.holdingOf(host)?.namespace;
  return (
    holder === owner.namespace ||
    holder === other.namespace ||
    owner.owners.whyNotReferable(other.ingress, owner.ingress) === undefined
  );
}

function findService(owner: ServedIngress, url: AuthUrl): Backend | Unfit {
  const { view, owners, ingress, settings, defaults } = owner;
  const { host, port, isTls } = url;
  const [, name, namespace, suffix] = SERVICE_NAME.exec(host) ?? [];
  if (name === undefined || namespace === undefined) return outsideOf(owner, url);
  // An external name such as `example.com` also has the form `name.namespace`. Without `.svc`, the
  // name counts as a Service's only if that namespace or Service exists.
  const isOfCluster =
    suffix ??
    view.get('Namespace', { name: namespace }) ??
    view.get('Service', { namespace, name });
  if (!isOfCluster) return outsideOf(owner, url);
  const service = serviceOrItsName(view, { namespace, name });
  const problem =
    settings['auth-url'] === defaults['auth-url']
      ? undefined
      : owners.whyNotReferable(ingress, service);
  if (problem !== undefined) return { problem };
  const number = port ?? (isTls ? 443 : 80);
  const found = findPort(owner, namespace, { service: { name, port: { number } } });
  return 'problem' in found || !isTls ? found : { ...found, tls: { serverName: host } };
}

/**
 * Returns the backend of an authentication server outside the cluster. Its answer crosses networks
 * that the cluster does not control, so with HTTPS its certificate is verified.
 */
function outsideOf({ source }: ServedIngress, { host, port, isTls }: AuthUrl): Backend | Unfit {
  if (!host.includes('.') || isIP(host) !== 0 || host.endsWith('.cluster.local'))
    return {
      problem: `${host} is no name outside the cluster: write name.namespace.svc of a Service, which may be an ExternalName`,
    };
  const found = outsideBackendOf(source, host, port ?? (isTls ? 443 : 80));
  return 'problem' in found || !isTls
    ? found
    : { ...found, tls: { serverName: host, authorities: 'system' } };
}
