/**
 * Authorization. Authorizer is the interface that RBAC, the node authorizer and ABAC implement; all
 * configured ones are asked in order.
 */

import type { FieldSelector } from '../../resources/common/fields.ts';
import { type ApiError, failure, forbidden } from '../status.ts';
import type { UserInfo } from '../types.ts';

/** The attributes of a request for authorization. */
export type Attributes = {
  readonly user: UserInfo;
  /** get, list, watch, create, update, patch, delete, deletecollection; or the HTTP method in lower case. */
  readonly verb: string;
} & (
  | {
      readonly group: string;
      readonly resource: string;
      readonly subresource: string;
      /** Empty: cluster-scoped, or all namespaces. */
      readonly namespace: string;
      /** Empty: no particular object. */
      readonly name: string;
      /** Field selector of a list, watch or deletecollection. Default: none. */
      readonly selector?: FieldSelector;
      readonly path?: never;
    }
  | { readonly path: string; readonly resource?: never }
);

export type Decision = {
  readonly allowed: boolean;
  /** The reason, for reviews and 403 messages; may be empty. */
  readonly reason: string;
  /** For the client of a request that is allowed. */
  readonly warning?: string;
};

/** A user's permissions in a namespace, as SelfSubjectRulesReview returns them. */
export type Rules = {
  readonly resourceRules: readonly {
    readonly verbs: readonly string[];
    readonly apiGroups: readonly string[];
    readonly resources: readonly string[];
    readonly resourceNames?: readonly string[];
  }[];
  readonly nonResourceRules: readonly {
    readonly verbs: readonly string[];
    readonly nonResourceURLs: readonly string[];
  }[];
  /** Set if the list may be incomplete: the reason. */
  readonly incomplete?: string;
};

/** All permissions. */
export const EVERYTHING: Rules = {
  resourceRules: [{ verbs: ['*'], apiGroups: ['*'], resources: ['*'] }],
  nonResourceRules: [{ verbs: ['*'], nonResourceURLs: ['*'] }],
};

export interface Authorizer {
  authorize(attributes: Attributes): Decision;
  rulesOf(user: UserInfo, namespace: string): Rules;
}

/**
 * Groups of administrators and the cluster's own controllers. They are authorized in every mode.
 */
const PRIVILEGED_GROUPS: readonly string[] = ['system:masters', 'system:skein'];

/** True for members of a privileged group, who are always authorized. */
export function isPrivileged(user: Pick<UserInfo, 'groups'>): boolean {
  return user.groups.some((group) => PRIVILEGED_GROUPS.includes(group));
}

/** The 403 for a refused request, with upstream's message. */
export function refusal(attributes: Attributes, decision: Decision): ApiError {
  const { user, verb } = attributes;
  const why = decision.reason === '' ? '' : `: ${decision.reason}`;
  if (attributes.path !== undefined) {
    const message = `forbidden: User "${user.name}" cannot ${verb} path "${attributes.path}"${why}`;
    return failure(403, 'Forbidden', message, {});
  }
  const { group, resource, subresource, namespace, name } = attributes;
  const what = subresource === '' ? resource : `${resource}/${subresource}`;
  const where = namespace === '' ? 'at the cluster scope' : `in the namespace "${namespace}"`;
  return forbidden(
    { group, plural: resource },
    name,
    `User "${user.name}" cannot ${verb} resource "${what}" in API group "${group}" ${where}${why}`,
  );
}
