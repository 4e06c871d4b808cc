/**
 * The authorizer library of CEL: expressions that check permissions of the requesting user or of a
 * service account: `authorizer.group('apps').resource('deployments').check('delete').allowed()`.
 */
import { messageOf } from '../../../lib/errors.ts';
import { spend } from '../../../lib/event-loop/work-budget.ts';
import { dnsLabelProblems, dnsSubdomainProblems } from '../../common/names-validation.ts';
import { namedType } from '../types.ts';
import { fail, Opaque, type Value } from '../values.ts';
import { type Overload, type OverloadOptions, overload, spendParsing } from './overload.ts';

/** A permission check: a verb on a resource or on a non-resource path. */
export type PermissionQuestion = {
  readonly verb: string;
  /** Absent: the requesting user. */
  readonly serviceAccount?: { readonly namespace: string; readonly name: string };
} & ({ readonly path: string } | ResourceAsked);

/** Empty strings count as absent: all names, all namespaces. */
export type ResourceAsked = {
  readonly path?: never;
  readonly group: string;
  readonly resource: string;
  readonly subresource: string;
  readonly namespace: string;
  readonly name: string;
  /** Selectors in the text form that they have in a URL's query. */
  readonly fieldSelector?: string;
  readonly labelSelector?: string;
};

/** Throws if the permission cannot be checked. */
export type AskPermission = {
  (question: PermissionQuestion): { readonly allowed: boolean; readonly reason: string };
  /**
   * Present if answers can arrive asynchronously. Repeats `evaluate` until every permission check
   * in it has been answered.
   */
  readonly settle?: <T>(evaluate: () => Promise<T>) => Promise<T>;
};

const AUTHORIZER = 'kubernetes.authorization.Authorizer';
const PATH = 'kubernetes.authorization.PathCheck';
const GROUP = 'kubernetes.authorization.GroupCheck';
const RESOURCE = 'kubernetes.authorization.ResourceCheck';
const DECISION = 'kubernetes.authorization.Decision';

/** The types of the library's variables. */
export const AUTHORIZER_TYPES = {
  authorizer: namedType(AUTHORIZER),
  'authorizer.requestResource': namedType(RESOURCE),
};

/**
 * The cost of one permission check. Upstream charges 350,000, which allows only two checks per
 * expression. The cost is lower here because stored policies may make more checks.
 */
const CHECKS: OverloadOptions = { cost: () => 100 };
const STEPS_PER_CHECK = 1_000;

/** A permission check under construction. Its `type` decides which methods can be called next. */
class Builder extends Opaque {
  readonly type: string;
  readonly key = undefined;
  readonly ask: AskPermission;
  readonly question: object;
  constructor(type: string, ask: AskPermission, question: object) {
    super();
    this.type = type;
    this.ask = ask;
    this.question = question;
  }
  add(type: string, more: Partial<PermissionQuestion>): Builder {
    return new Builder(type, this.ask, { ...this.question, ...more });
  }
}

class Decision extends Opaque {
  readonly type = DECISION;
  readonly key: readonly [allowed: boolean, reason: string, error: string];
  constructor(allowed: boolean, reason: string, error = '') {
    super();
    this.key = [allowed, reason, error];
  }
}

/** The values of the library's variables, for a request about `resource`. */
export function authorizerVariables(
  ask: AskPermission,
  resource: ResourceAsked,
): Record<keyof typeof AUTHORIZER_TYPES, Value> {
  const authorizer = new Builder(AUTHORIZER, ask, {});
  return { authorizer, 'authorizer.requestResource': authorizer.add(RESOURCE, resource) };
}

/** Declares the methods of the library's types. */
export function authorizerFunctions(): Overload[] {
  const setter = (from: string, field: string, to: string) =>
    overload(`.${field}(${from}, string): ${to}`, (builder: Builder, text: string) => {
      const isRequired = field === 'path' || field === 'resource';
      if (isRequired && text.trim() === '') fail(`${field} must not be empty`);
      const defaults = to === GROUP ? { subresource: '', namespace: '', name: '' } : {};
      return builder.add(to, { ...defaults, [field]: text });
    });
  return [
    overload(`.serviceAccount(${AUTHORIZER}, string, string): ${AUTHORIZER}`, serviceAccount),
    setter(AUTHORIZER, 'path', PATH),
    setter(AUTHORIZER, 'group', GROUP),
    setter(GROUP, 'resource', RESOURCE),
    ...['subresource', 'namespace', 'name', 'fieldSelector', 'labelSelector'].map((field) =>
      setter(RESOURCE, field, RESOURCE),
    ),
    overload(`.check(${PATH}, string): ${DECISION}`, decide, CHECKS),
    overload(`.check(${RESOURCE}, string): ${DECISION}`, decide, CHECKS),
    overload(`.allowed(${DECISION}): bool`, ({ key: [allowed] }: Decision) => allowed),
    overload(`.reason(${DECISION}): string`, ({ key: [, reason] }: Decision) => reason),
    overload(`.error(${DECISION}): string`, ({ key: [, , error] }: Decision) => error),
    overload(`.errored(${DECISION}): bool`, ({ key: [, , error] }: Decision) => error !== ''),
  ];
}

function serviceAccount(authorizer: Builder, namespace: string, name: string): Builder {
  spendParsing(namespace + name);
  if (dnsSubdomainProblems(name).length > 0) fail('Invalid service account name');
  if (dnsLabelProblems(namespace).length > 0) fail('Invalid service account namespace');
  return authorizer.add(AUTHORIZER, { serviceAccount: { namespace, name } });
}

function decide({ ask, question }: Builder, verb: string): Decision {
  spend(STEPS_PER_CHECK);
  try {
    const { allowed, reason } = ask({ ...question, verb } as PermissionQuestion);
    return new Decision(allowed, reason);
  } catch (error) {
    return new Decision(false, '', messageOf(error));
  }
}
