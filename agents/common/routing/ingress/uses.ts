/**
 * Finds the names (hosts and paths) that Ingresses use on the shared ingress Service, and tells at
 * which of them each Ingress is served.
 */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { HTTPIngressPath } from '../../kinds.ts';
import { hostName, type Name, pathName } from '../ownership/names.ts';
import type { Use } from '../ownership/owners.ts';
import {
  asksForRegex,
  EVERY_PATH,
  isSolverPath,
  PATH_CHARACTERS_MAX,
  plainMatchOf,
} from './paths.ts';
import type { ServedIngress } from './served-ingress.ts';

/** A path of a rule; without `path`, the host as such and its default backend. */
export type Spot = { readonly host: string; readonly path?: HTTPIngressPath };

/** The name of a default backend and of `app-root` without a host. */
export const ROOT = pathName('path', EVERY_PATH);

export class IngressUses {
  /** The namespaces whose paths without a host are regular expressions. */
  readonly #withRegex = new Set<string>();

  /**
   * Returns the names that the Ingresses use. Call before `whyRefused`. Canaries and cert-manager's
   * solvers claim no name, since they only join the hosts of other Ingresses. `tls.hosts` claims no
   * name either, since many namespaces list the same wildcard there.
   */
  *read(ingresses: readonly ServedIngress[]): Steps<Use[]> {
    const primaries = ingresses.filter(({ settings }) => !settings.canary);
    for (const owner of primaries) {
      const paths = (owner.ingress.spec.rules ?? []).flatMap(({ host, http }) =>
        host ? [] : (http?.paths ?? []),
      );
      if (paths.some(({ path }) => asksForRegex(path || '/', owner)))
        this.#withRegex.add(owner.namespace);
      yield;
    }
    const uses: Use[] = [];
    for (const owner of primaries) {
      for (const spot of spotsOf(owner)) {
        uses.push({ object: owner.ingress, name: this.#nameOf(owner, spot) });
        if (endsStep()) yield;
      }
    }
    return uses;
  }

  /**
   * Returns why the Ingress is not served at this spot, and warns it. Undefined if it is served.
   */
  whyRefused(owner: ServedIngress, spot: Spot): string | undefined {
    const { host, path } = spot;
    const use = { object: owner.ingress, name: this.#nameOf(owner, spot) };
    return owner.owners.whyRefused(use, host === '' ? '' : path && (path.path || '/'));
  }

  /**
   * False where the Ingress is refused, and also where it is served only because it was before the
   * upgrade from release 0.3.0.
   */
  allows(owner: ServedIngress, spot: Spot): boolean {
    return owner.owners.allows({ object: owner.ingress, name: this.#nameOf(owner, spot) });
  }

  #nameOf(owner: ServedIngress, { host, path }: Spot): Name {
    if (host !== '') return hostName(host);
    const value = path?.path || '/';
    if (path === undefined || value === '/') return ROOT;
    const isRegex =
      this.#withRegex.has(owner.namespace) && !owner.rewritesPrefix && !isSolverPath(path);
    // An overlong path may be replaced by a 503 for everything that begins with its literal start,
    // so it claims the same name as a regular expression.
    return isRegex || value.length > PATH_CHARACTERS_MAX
      ? pathName('expression', { type: 'regex', value })
      : pathName('path', plainMatchOf(path, owner));
  }
}

/**
 * True if another namespace owns the host, unless the Ingress has been served there without consent
 * since before the upgrade from release 0.3.0.
 */
export function isGuest({ owners, ingress, namespace }: ServedIngress, host: string): boolean {
  const holder = owners.holdingOf(host)?.namespace ?? namespace;
  if (holder === namespace) return false;
  return (
    owners.allows({ object: ingress, name: hostName(host) }) ||
    !owners.ledger.keeps(namespace, `host ${host} Ingress ${ingress.metadata.name}`)
  );
}

/** True if the Ingress may set this for all of a host at which it is served. Warns if not. */
export function maySet(
  { owners, ingress: object }: ServedIngress,
  host: string,
  setting: 'app-root' | 'ssl-passthrough' | 'the default backend' | 'TLS',
): boolean {
  return host === '' || !owners.whyRefused({ object, name: hostName(host) }, setting);
}

/** The name with or without `www.`, for `from-to-www-redirect`. */
export function twinOf(name: string): string | undefined {
  if (name.startsWith('*')) return undefined;
  return name.startsWith('www.') ? name.slice('www.'.length) : `www.${name}`;
}

function* spotsOf({ ingress, settings }: ServedIngress): Iterable<Spot> {
  const { rules = [], defaultBackend } = ingress.spec;
  const hasFallback = defaultBackend !== undefined || settings['default-backend'] !== undefined;
  if (rules.length === 0 && hasFallback) yield { host: '' };
  const served = rules.filter(({ http }) => !http?.paths.length || !http.paths.every(isSolverPath));
  for (const { host = '', http } of served) {
    const paths = http?.paths ?? [];
    if (host !== '' || hasFallback || settings['app-root']) yield { host };
    if (host === '') for (const path of paths) if (!isSolverPath(path)) yield { host, path };
    const twin = host !== '' && settings['from-to-www-redirect'] && twinOf(host);
    if (twin) yield { host: twin };
  }
  if (served.some(({ host }) => host))
    for (const host of settings['server-alias'] ?? []) yield { host };
}
