/** The redirects that annotations ask for, and those that nginx makes by itself. */

import type { Action, Rule, Template } from '../model.ts';
import { isUrl } from './filters.ts';
import { describeHost, type Host } from './hosts.ts';
import type { ServedIngress } from './served-ingress.ts';
import { maySet, ROOT } from './uses.ts';

const ORIGIN: Template = [{ variable: 'scheme' }, '://', { variable: 'authority' }];

/** The answer of all paths of an Ingress that redirects. */
export function redirectOf({ settings }: ServedIngress): Action | undefined {
  const {
    'temporal-redirect': temporal,
    'permanent-redirect': permanent,
    'rewrite-target': target,
  } = settings;
  const type = 'redirect-to';
  if (temporal)
    return { type, status: settings['temporal-redirect-code'] ?? 302, location: temporal };
  if (permanent)
    return { type, status: settings['permanent-redirect-code'] ?? 301, location: permanent };
  if (target && isUrl(target)) return { type, status: 302, location: target, keepsQuery: true };
  return undefined;
}

/** `app-root` applies to the whole host, whichever paths its Ingress has. */
export function appRootOf({ name, ingresses }: Host): Rule[] {
  const [owner, ...others] = [...ingresses].filter(
    (one) =>
      one.settings['app-root'] &&
      (name === ''
        ? one.owners.allows({ object: one.ingress, name: ROOT })
        : maySet(one, name, 'app-root')),
  );
  const root = owner?.settings['app-root'];
  if (owner === undefined || root === undefined) return [];
  for (const other of others)
    if (JSON.stringify(other.settings['app-root']) !== JSON.stringify(root))
      other.warn('Conflict', `the app-root of ${describeHost(name)} is that of ${owner.source}`);
  return [ruleOf(owner, '/', { type: 'redirect-to', status: 302, location: [...ORIGIN, ...root] })];
}

/**
 * Imitates nginx, which redirects `/a` to `/a/` if `/a/` is a path and `/a` is not. This applies
 * only to paths of type ImplementationSpecific. Another namespace cannot suppress the redirect with
 * an ImplementationSpecific path `/a`.
 */
export function slashRedirectsOf({ routes, withRegex }: Host): Rule[] {
  return [...routes.values()].flatMap(({ owner, match: { type, value }, backend }) => {
    if (type !== 'begins' || !/[^/]\/$/.test(value) || backend === undefined) return [];
    if (withRegex.has(owner.namespace)) return [];
    const bare = value.slice(0, -1);
    if (routes.has(`exact ${bare}`) || routes.has(`prefix ${bare}`)) return [];
    if (routes.get(`begins ${bare}`)?.owner.namespace === owner.namespace) return [];
    const location = [...ORIGIN, value];
    return [ruleOf(owner, bare, { type: 'redirect-to', status: 301, location, keepsQuery: true })];
  });
}

function ruleOf({ source }: ServedIngress, value: string, action: Action): Rule {
  return { source, path: { type: 'exact', value }, conditions: [], filters: [], action };
}
