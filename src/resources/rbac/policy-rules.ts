/**
 * Coverage of RBAC rules: which permissions of one set another lacks (escalation check). A wildcard
 * covers everything; only a wildcard covers a wildcard.
 */

import type { PolicyRule } from '../generated/kinds.ts';

/**
 * The permissions in `wanted` that `held` does not cover, with the verbs of one resource joined;
 * empty if all are covered.
 */
export function uncoveredRules(
  held: readonly PolicyRule[],
  wanted: readonly PolicyRule[],
): readonly PolicyRule[] {
  const candidates = fileRules(held);
  const missing = wanted
    .flatMap(breakDown)
    .filter((single) => !candidates(single).some((rule) => covers(rule, single)));
  return compact(missing);
}

/**
 * Indexes rules by resource and path. The result maps a single permission to the few rules that may
 * cover it.
 */
function fileRules(rules: readonly PolicyRule[]): (single: PolicyRule) => readonly PolicyRule[] {
  const ofPaths = rules.filter(({ nonResourceURLs }) => nonResourceURLs !== undefined);
  const ofNames = new Map<string, PolicyRule[]>();
  const ofResources = new Map<string, PolicyRule[]>();
  for (const rule of rules) {
    const { resourceNames = [], resources = [] } = rule;
    const [files, keys] =
      resourceNames.length > 0 ? [ofNames, resourceNames] : [ofResources, resources];
    for (const key of new Set(keys)) {
      const known = files.get(key);
      if (known === undefined) files.set(key, [rule]);
      else known.push(rule);
    }
  }
  return ({ nonResourceURLs, resources: [resource = ''] = [], resourceNames: [name] = [] }) => {
    if (nonResourceURLs !== undefined) return ofPaths;
    const named = name === undefined ? undefined : ofNames.get(name);
    const anyParent = anyParentOf(resource);
    return [
      ...(ofResources.get(resource) ?? []),
      ...(resource === '*' ? [] : (ofResources.get('*') ?? [])),
      ...(anyParent === undefined ? [] : (ofResources.get(anyParent) ?? [])),
      ...(named ?? []),
    ];
  };
}

/**
 * The wildcard resource that covers this subresource of every resource: for `pods/log`, it is `*`
 * followed by `/log`. Undefined if `resource` names no subresource.
 */
function anyParentOf(resource: string): string | undefined {
  const slash = resource.indexOf('/');
  return slash < 0 ? undefined : `*${resource.slice(slash)}`;
}

/** True if `path` is in a list of nonResourceURLs, which may end in `*`. */
export function urlsInclude(urls: readonly string[] | undefined, path: string): boolean {
  if (urls === undefined) return false;
  for (const url of urls) {
    if (url === path || url === '*') return true;
    if (url.endsWith('*') && path.startsWith(url.replace(/\*+$/, ''))) return true;
  }
  return false;
}

/** A rule as error messages show it: `{APIGroups:["apps"], Resources:["deployments"], Verbs:["get" "list"]}`. */
export function describeRule(rule: PolicyRule): string {
  const parts: readonly (readonly [string, readonly string[] | undefined])[] = [
    ['APIGroups', rule.apiGroups],
    ['Resources', rule.resources],
    ['NonResourceURLs', rule.nonResourceURLs],
    ['ResourceNames', rule.resourceNames],
    ['Verbs', rule.verbs],
  ];
  const shown = parts
    .filter(([, values]) => values !== undefined && values.length > 0)
    .map(([name, values]) => `${name}:${quoted(values ?? [])}`);
  return `{${shown.join(', ')}}`;
}

/** A list of texts as Go prints it: `["a" "b"]`. */
export function quoted(values: readonly string[]): string {
  return `[${values.map((value) => JSON.stringify(value)).join(' ')}]`;
}

/**
 * Counts the single permissions of rules: one verb on one resource (and one name), or on one path.
 */
export function countSingles(rules: readonly PolicyRule[]): number {
  let count = 0;
  for (const { verbs, apiGroups = [], resources = [], ...rule } of rules) {
    const names = Math.max(1, rule.resourceNames?.length ?? 0);
    const paths = rule.nonResourceURLs?.length ?? 0;
    count += verbs.length * (apiGroups.length * resources.length * names + paths);
  }
  return count;
}

/**
 * Splits a rule into single permissions: one verb on one resource (and one name), or on one path.
 */
function breakDown(rule: PolicyRule): PolicyRule[] {
  const { apiGroups = [], resources = [], resourceNames = [], nonResourceURLs = [] } = rule;
  const names = resourceNames.length === 0 ? [undefined] : resourceNames;
  const singles: PolicyRule[] = [];
  for (const verb of rule.verbs) {
    for (const group of apiGroups) {
      for (const resource of resources) {
        for (const name of names) {
          singles.push({
            apiGroups: [group],
            resources: [resource],
            ...(name === undefined ? {} : { resourceNames: [name] }),
            verbs: [verb],
          });
        }
      }
    }
    for (const url of nonResourceURLs) singles.push({ nonResourceURLs: [url], verbs: [verb] });
  }
  return singles;
}

function covers(held: PolicyRule, single: PolicyRule): boolean {
  const [verb = ''] = single.verbs;
  if (!held.verbs.includes(verb) && !held.verbs.includes('*')) return false;
  const [url] = single.nonResourceURLs ?? [];
  if (url !== undefined) return urlsInclude(held.nonResourceURLs, url);
  const [group = ''] = single.apiGroups ?? [];
  const [resource = ''] = single.resources ?? [];
  const [name] = single.resourceNames ?? [];
  const { apiGroups = [], resources = [], resourceNames = [] } = held;
  if (!apiGroups.includes(group) && !apiGroups.includes('*')) return false;
  const anyParent = anyParentOf(resource);
  const resourceHeld = resources.some(
    (one) => one === '*' || one === resource || one === anyParent,
  );
  if (!resourceHeld) return false;
  return resourceNames.length === 0 || (name !== undefined && resourceNames.includes(name));
}

function compact(singles: readonly PolicyRule[]): PolicyRule[] {
  const together = new Map<string, PolicyRule>();
  for (const single of singles) {
    const { verbs, ...where } = single;
    const key = JSON.stringify(where);
    const known = together.get(key);
    if (known === undefined) together.set(key, { ...where, verbs: [...verbs] });
    else known.verbs.push(...verbs.filter((verb) => !known.verbs.includes(verb)));
  }
  return [...together.values()];
}
