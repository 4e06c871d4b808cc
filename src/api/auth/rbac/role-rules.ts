/** The rules of one role, indexed by resource: a decision checks only the few that can match. */

import type { PolicyRule } from '../../../resources/generated/kinds.ts';
import { urlsInclude } from '../../../resources/rbac/policy-rules.ts';
import type { Attributes } from '../authorizer.ts';

/** An indexed role. */
export class RoleRules {
  readonly all: readonly PolicyRule[];
  readonly #ofPaths: readonly PolicyRule[];
  readonly #ofAnyGroup: readonly PolicyRule[];
  readonly #ofGroup: ReadonlyMap<string, readonly PolicyRule[]>;

  constructor(rules: readonly PolicyRule[]) {
    this.all = rules;
    this.#ofPaths = rules.filter(({ nonResourceURLs }) => nonResourceURLs !== undefined);
    this.#ofAnyGroup = rules.filter(({ apiGroups }) => apiGroups?.includes('*'));
    const ofGroup = new Map<string, PolicyRule[]>();
    for (const rule of rules) {
      for (const group of new Set(rule.apiGroups)) {
        const known = ofGroup.get(group);
        if (known === undefined) ofGroup.set(group, [rule]);
        else known.push(rule);
      }
    }
    this.#ofGroup = ofGroup;
  }

  /** True if one of the rules allows the request. */
  allow(attributes: Attributes): boolean {
    if (attributes.path !== undefined) return someAllows(this.#ofPaths, attributes);
    return (
      someAllows(this.#ofAnyGroup, attributes) ||
      someAllows(this.#ofGroup.get(attributes.group), attributes)
    );
  }
}

function someAllows(rules: readonly PolicyRule[] | undefined, attributes: Attributes): boolean {
  if (rules !== undefined) for (const rule of rules) if (ruleAllows(rule, attributes)) return true;
  return false;
}

/** True if `rule` allows a request with `attributes`. Ignores user and namespace. */
export function ruleAllows(rule: PolicyRule, attributes: Attributes): boolean {
  if (!includesOrAll(rule.verbs, attributes.verb)) return false;
  if (attributes.path !== undefined) return urlsInclude(rule.nonResourceURLs, attributes.path);
  const { group, resource, subresource, name } = attributes;
  if (!includesOrAll(rule.apiGroups, group)) return false;
  if (!resourcesInclude(rule.resources, resource, subresource)) return false;
  const { resourceNames } = rule;
  // A request without a name does not match a rule with resourceNames.
  return resourceNames === undefined || resourceNames.length === 0 || resourceNames.includes(name);
}

function resourcesInclude(
  resources: readonly string[] | undefined,
  resource: string,
  subresource: string,
): boolean {
  if (resources === undefined) return false;
  for (const one of resources) {
    if (one === '*') return true;
    if (subresource === '') {
      if (one === resource) return true;
    } else if (
      one.length > subresource.length &&
      one.endsWith(subresource) &&
      (one === `${resource}/${subresource}` || one === `*/${subresource}`)
    ) {
      return true;
    }
  }
  return false;
}

function includesOrAll(list: readonly string[] | undefined, value: string): boolean {
  return list !== undefined && (list.includes(value) || list.includes('*'));
}
