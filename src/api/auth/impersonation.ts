/**
 * Impersonation (kubectl --as). Each part of the impersonated identity (name, uid, groups, extras)
 * needs the verb `impersonate`; without it, the request is refused rather than served as the user's
 * own.
 */

import { badRequest } from '../status.ts';
import type { HttpRequest, UserInfo } from '../types.ts';
import { type Attributes, type Authorizer, decide, refusal } from './authorizer.ts';
import { serviceAccountGroups } from './service-account-groups.ts';

const PREFIX = 'impersonate-';
const EXTRA_PREFIX = `${PREFIX}extra-`;
const AUTHENTICATION = 'authentication.k8s.io';
const NOWHERE = { group: '', version: '', subresource: '', namespace: '' };
const ACCOUNT = /^system:serviceaccount:([^:]+):([^:]+)$/;

/** True if any impersonation header is present. */
export function asksToImpersonate(request: HttpRequest): boolean {
  for (const name in request.headers) if (name.startsWith(PREFIX)) return true;
  return false;
}

/**
 * The impersonated user; a promise if a webhook is asked. Fails with ApiError: 403 without
 * permission, 400 for headers without a user.
 */
export function impersonate(
  request: HttpRequest,
  user: UserInfo,
  authorizer: Authorizer,
): UserInfo | Promise<UserInfo> {
  const headers = headersOf(request, PREFIX);
  const [name] = headers['impersonate-user'] ?? [];
  if (name === undefined || name === '') {
    throw badRequest(
      'requested impersonation without a user: the Impersonate-User header is missing',
    );
  }
  const [, namespace, account] = ACCOUNT.exec(name) ?? [];
  const groups = headers['impersonate-group'] ?? [];
  const uid = headers['impersonate-uid']?.[0];
  const extra = extraOf(headers);
  const open: Attributes[] = [];
  const check = (part: Part) => {
    const attributes = { user, verb: 'impersonate', ...NOWHERE, ...part };
    const decision = authorizer.authorize(attributes);
    if (decision.ask !== undefined) open.push(attributes);
    else if (!decision.allowed) throw refusal(attributes, decision);
  };
  if (namespace === undefined) check({ resource: 'users', name });
  else check({ resource: 'serviceaccounts', namespace, name: account ?? '' });
  // A request may repeat one permitted value thousands of times.
  for (const group of new Set(groups)) check({ resource: 'groups', name: group });
  if (uid !== undefined) check({ group: AUTHENTICATION, resource: 'uids', name: uid });
  for (const [key, values] of Object.entries(extra)) {
    for (const value of new Set(values)) {
      check({ group: AUTHENTICATION, resource: 'userextras', subresource: key, name: value });
    }
  }
  const served = {
    name,
    ...(uid === undefined ? {} : { uid }),
    groups: groupsOf(name, namespace, groups),
    ...(Object.keys(extra).length === 0 ? {} : { extra }),
  };
  return open.length === 0 ? served : requireAll(authorizer, open).then(() => served);
}

type Part = {
  readonly resource: string;
  readonly name: string;
  readonly group?: string;
  readonly subresource?: string;
  readonly namespace?: string;
};

async function requireAll(authorizer: Authorizer, needs: readonly Attributes[]): Promise<void> {
  for (const attributes of needs) {
    const decision = await decide(authorizer, attributes);
    if (!decision.allowed) throw refusal(attributes, decision);
  }
}

/** All values of each header that begins with `prefix`, by lower-case name. */
export function headersOf({ rawHeaders }: HttpRequest, prefix: string): Record<string, string[]> {
  const headers: Record<string, string[]> = Object.create(null);
  for (let at = 0; at + 1 < rawHeaders.length; at += 2) {
    const name = rawHeaders[at]?.toLowerCase() ?? '';
    if (!name.startsWith(prefix)) continue;
    headers[name] ??= [];
    headers[name].push(rawHeaders[at + 1] ?? '');
  }
  return headers;
}

function extraOf(headers: Record<string, string[]>): Record<string, readonly string[]> {
  const extra: Record<string, readonly string[]> = {};
  for (const [header, values] of Object.entries(headers)) {
    if (!header.startsWith(EXTRA_PREFIX)) continue;
    extra[decodeKey(header.slice(EXTRA_PREFIX.length))] = values;
  }
  return extra;
}

function groupsOf(
  name: string,
  namespace: string | undefined,
  asked: readonly string[],
): readonly string[] {
  if (asked.length === 0 && namespace !== undefined) return serviceAccountGroups(namespace);
  if (name === 'system:anonymous') return [...new Set([...asked, 'system:unauthenticated'])];
  return asked.includes('system:authenticated') ? asked : [...asked, 'system:authenticated'];
}

/** Extra keys are percent-encoded, since header names allow few characters. */
export function decodeKey(key: string): string {
  try {
    return decodeURIComponent(key);
  } catch {
    return key;
  }
}
