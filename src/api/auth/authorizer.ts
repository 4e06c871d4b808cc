/**
 * Authorization. Authorizer is the interface that RBAC, the node authorizer, ABAC and webhooks
 * implement; all configured ones are asked in order.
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
      /** Only webhooks look at it. Default: all versions. */
      readonly version?: string;
      readonly resource: string;
      readonly subresource: string;
      /** Empty: cluster-scoped, or all namespaces. */
      readonly namespace: string;
      /** Empty: no particular object. */
      readonly name: string;
      /** Field selector of a list, watch or deletecollection. Default: none. */
      readonly selector?: FieldSelector;
      /** Label selector of such a request, as in a URL. Only webhooks use it. Default: none. */
      readonly labelSelector?: string;
      readonly path?: never;
    }
  | { readonly path: string; readonly resource?: never }
);

export type ResourceAttributes = Extract<Attributes, { resource: string }>;

export type Decision = {
  readonly allowed: boolean;
  /** The reason, for reviews and 403 messages; may be empty. */
  readonly reason: string;
  /** A warning to send to the client of an allowed request. */
  readonly warning?: string;
  /** A refusal that no later authorizer may overturn. */
  readonly denied?: boolean;
  /** Why an authorizer could not decide. */
  readonly error?: string;
  /**
   * Present in a provisional refusal, which holds only until a webhook is asked. Calling this
   * function asks the webhook and resolves with the final decision; it never rejects.
   */
  readonly ask?: (failures?: Failures) => Promise<Decision>;
};

/**
 * The number of consecutive failures of each webhook, shared by a series of authorization checks.
 * It keeps a hanging webhook from costing its full timeout for every check.
 */
export type Failures = Map<object, number>;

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
  /** True if its decisions may have `ask`. Default false. */
  readonly mayWait?: boolean;
  /**
   * Never waits and never calls a webhook. To include a webhook's opinion, use `decide` or an
   * Inquiry.
   */
  authorize(attributes: Attributes): Decision;
  rulesOf(user: UserInfo, namespace: string): Rules;
}

/**
 * Groups of administrators and the cluster's own controllers. They are authorized in every mode.
 */
const PRIVILEGED_GROUPS: readonly string[] = ['system:masters', 'system:skein'];

const NODE_USER_PREFIX = 'system:node:';

/** True for members of a privileged group, who are always authorized. */
export function isPrivileged(user: Pick<UserInfo, 'groups'>): boolean {
  return user.groups.some((group) => PRIVILEGED_GROUPS.includes(group));
}

/** The final decision, for which webhooks are asked. */
export function decide(
  authorizer: Authorizer,
  attributes: Attributes,
): Decision | Promise<Decision> {
  const decision = authorizer.authorize(attributes);
  return decision.ask?.() ?? decision;
}

/**
 * Like `decide`, as a boolean. A webhook's failure does not count as a refusal: the promise rejects
 * with 503.
 */
export async function isAllowed(authorizer: Authorizer, attributes: Attributes): Promise<boolean> {
  const decision = await decide(authorizer, attributes);
  if (decision.error !== undefined) throw refusal(attributes, decision);
  return decision.allowed;
}

/**
 * Applies `next` to the final decision. If `decision` is provisional, so is the result, and `next`
 * runs after the webhook has answered.
 */
export function andThen(decision: Decision, next: (final: Decision) => Decision): Decision {
  const { ask } = decision;
  if (ask === undefined) return next(decision);
  return {
    ...decision,
    async ask(failures) {
      const following = next(await ask(failures));
      return following.ask?.(failures) ?? following;
    },
  };
}

/**
 * True if any of the permissions is held. No webhook is asked if the other authorizers already
 * allow one of them. Rejects with 503 if none is held and an authorizer has failed.
 */
export async function holdsAny(
  authorizer: Authorizer,
  choices: readonly Attributes[],
): Promise<boolean> {
  const decisions = choices.map((attributes) => authorizer.authorize(attributes));
  if (decisions.some(({ allowed }) => allowed)) return true;
  let error: string | undefined;
  for (const decision of decisions) {
    const final = (await decision.ask?.()) ?? decision;
    if (final.allowed) return true;
    error ??= final.error;
  }
  if (error !== undefined) throw undecided(error);
  return false;
}

/** The 503 for the `error` of a decision. */
export const undecided = (error: string): ApiError => failure(503, 'ServiceUnavailable', error);

/** The 403 for a refused request, with upstream's message; 503 if an authorizer has failed. */
export function refusal(attributes: Attributes, decision: Decision): ApiError {
  if (decision.error !== undefined) return undecided(decision.error);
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

/** The attributes of reading a pod's log; without a name, that of any pod in the namespace. */
export function podLogAttributes(
  namespace: string,
  name: string,
): Omit<ResourceAttributes, 'user'> {
  return { verb: 'get', group: '', resource: 'pods', subresource: 'log', namespace, name };
}

/** The node name of `user`; undefined if it is not a node. */
export function nodeOf({ name, groups }: UserInfo): string | undefined {
  const isNode = name.startsWith(NODE_USER_PREFIX) && groups.includes('system:nodes');
  return isNode && name.length > NODE_USER_PREFIX.length
    ? name.slice(NODE_USER_PREFIX.length)
    : undefined;
}
