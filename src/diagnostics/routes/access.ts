/** The permissions of one user, asked by resource or by the reference to an object. */

import { type Attributes, type Authorizer, refusal } from '../../api/auth/authorizer.ts';
import { Inquiry } from '../../api/auth/inquiry.ts';
import type { KindCatalog } from '../../api/discovery/catalog.ts';
import type { UserInfo } from '../../api/types.ts';
import type { ObjectRef } from '../../contracts/diagnostics.ts';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { type Access, EVERY_OBJECT, type Resource } from '../types.ts';

type Collection = Omit<ObjectRef, 'name'>;

type Components = {
  readonly authorizer: Authorizer;
  readonly catalog: KindCatalog;
  /** Default: the system's. */
  readonly clock?: Clock;
};

/**
 * Nobody may read an object of a kind that is not served. What a webhook has yet to allow is
 * refused, except within `settle`.
 */
export function accessOf(
  { authorizer, catalog, clock = systemClock }: Components,
  user: UserInfo,
): Access & Pick<Inquiry, 'settle'> {
  const inquiry = new Inquiry(authorizer, clock);
  const attributes = (verb: string, resource: Resource): Attributes => ({
    user,
    verb,
    subresource: '',
    namespace: '',
    name: '',
    ...resource,
  });
  const may: Access['may'] = (verb, resource) =>
    inquiry.authorize(attributes(verb, resource)).allowed;

  function mayOn(verb: string, { apiVersion, kind, namespace = '' }: Collection, name: string) {
    if (kind === EVERY_OBJECT.kind) return may(verb, { group: '*', resource: '*' });
    const served = catalog.findByKind(apiVersion, kind);
    if (served === undefined) return false;
    const { group, plural: resource, namespaced } = served;
    // For authorization a Namespace object is inside its own namespace, as in API requests.
    const outside = group === '' && resource === 'namespaces' ? name : '';
    return may(verb, { group, resource, namespace: namespaced ? namespace : outside, name });
  }

  return {
    settle: (work) => inquiry.settle(work),
    may,
    require(verb, resource) {
      const asked = attributes(verb, resource);
      const decision = inquiry.authorize(asked);
      if (!decision.allowed) throw refusal(asked, decision);
    },
    mayRead: (object) => mayOn('get', object, object.name),
    mayReadLog: ({ namespace = '', name }) =>
      may('get', { group: '', resource: 'pods', subresource: 'log', namespace, name }),
    mayList: (collection) => mayOn('list', collection, ''),
  };
}

/** `Pod "web" in the namespace "shop"`, for the refusal of a question about it. */
export function describeRef({ kind, namespace, name }: ObjectRef): string {
  return `${kind} "${name}"${namespace ? ` in the namespace "${namespace}"` : ''}`;
}
