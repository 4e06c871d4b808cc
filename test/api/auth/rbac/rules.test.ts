/** Matching of RBAC rules, and the rules that a user holds. */

import t from 'tap';
import type { Attributes } from '../../../../src/api/auth/authorizer.ts';
import { ruleAllows } from '../../../../src/api/auth/rbac/role-rules.ts';
import type { PolicyRule } from '../../../../src/resources/generated/kinds.ts';
import { describeRule, uncoveredRules } from '../../../../src/resources/rbac/policy-rules.ts';

const user = { name: 'ann', groups: [] };

/** `get apps deployments/scale web`, or `get /healthz`. */
function asked(text: string): Attributes {
  const [verb = '', where = '', what = '', name = ''] = text.split(' ');
  if (where.startsWith('/')) return { user, verb, path: where };
  const [resource = '', subresource = ''] = what.split('/');
  const group = where === 'core' ? '' : where;
  return { user, verb, group, resource, subresource, namespace: 'default', name };
}

function rule(verbs: string, groups: string, resources: string, names?: string): PolicyRule {
  return {
    verbs: verbs.split(','),
    apiGroups: groups.split(',').map((group) => (group === 'core' ? '' : group)),
    resources: resources.split(','),
    ...(names === undefined ? {} : { resourceNames: names.split(',') }),
  };
}

const urls = (...nonResourceURLs: string[]): PolicyRule => ({ verbs: ['get'], nonResourceURLs });

t.test('rbac: rules match what they name, and wildcards as upstream', async (t) => {
  const table: readonly (readonly [PolicyRule, string, boolean])[] = [
    [rule('get,list', 'core', 'pods'), 'get core pods web', true],
    [rule('get,list', 'core', 'pods'), 'delete core pods web', false],
    [rule('get', 'core', 'pods'), 'get apps pods web', false],
    [rule('get', 'core', 'pods'), 'get core pods/log web', false],
    [rule('get', 'core', 'pods/log'), 'get core pods/log web', true],
    [rule('get', 'core', 'pods/log'), 'get core pods web', false],
    [rule('get', '*', '*/scale'), 'get apps deployments/scale web', true],
    [rule('get', '*', '*/scale'), 'get apps deployments web', false],
    [rule('get', '*', '*/scale'), 'get apps deployments/autoscale web', false],
    [rule('*', '*', '*'), 'escalate x y/z web', true],
    [rule('*', '*', '*'), 'get /metrics', false],
    [rule('get', 'core', 'secrets', 'a,b'), 'get core secrets b', true],
    [rule('get', 'core', 'secrets', 'a,b'), 'get core secrets c', false],
    [rule('list', 'core', 'secrets', 'a'), 'list core secrets', false],
    [rule('create', 'core', 'secrets', 'a'), 'create core secrets', false],
    [urls('/healthz'), 'get /healthz', true],
    [urls('/healthz'), 'get /healthz/etcd', false],
    [urls('/healthz/*'), 'get /healthz/etcd', true],
    [urls('/healthz/*'), 'get /healthz', false],
    [urls('*'), 'get /whatever', true],
    [urls('*'), 'post /whatever', false],
    [urls('*'), 'get core pods', false],
  ];
  for (const [given, question, answer] of table) {
    t.equal(ruleAllows(given, asked(question)), answer, `${describeRule(given)}: ${question}`);
  }
});

t.test('rbac: permissions beyond those held are found, resource by resource', async (t) => {
  const missing = (held: readonly PolicyRule[], wanted: PolicyRule) =>
    uncoveredRules(held, [wanted]).map(describeRule).sort();
  t.same(missing([rule('get', 'core', 'pods,services')], rule('get', 'core', 'pods')), []);
  t.same(missing([rule('get', 'core', 'pods')], rule('get,list,watch', 'core', 'pods,secrets')), [
    '{APIGroups:[""], Resources:["pods"], Verbs:["list" "watch"]}',
    '{APIGroups:[""], Resources:["secrets"], Verbs:["get" "list" "watch"]}',
  ]);
  t.same(missing([rule('get', 'core', 'pods')], rule('get', 'core', '*')), [
    '{APIGroups:[""], Resources:["*"], Verbs:["get"]}',
  ]);
  t.same(missing([rule('*', '*', '*')], rule('*', '*', '*')), []);
  t.same(missing([rule('*', '*', '*')], urls('/metrics')), [
    '{NonResourceURLs:["/metrics"], Verbs:["get"]}',
  ]);
  t.same(missing([urls('/api/*')], urls('/api/v1')), []);
  t.same(missing([rule('get', 'core', '*/log')], rule('get', 'core', 'pods/log')), []);
  const named = rule('get', 'core', 'secrets', 'a');
  t.same(missing([named], named), []);
  t.equal(missing([named], rule('get', 'core', 'secrets')).length, 1, 'one name is not all');
  t.same(missing([rule('get', 'core', 'secrets')], named), [], 'all are one of them');
  const together = [rule('get', 'core', 'pods'), rule('list', 'core', 'pods')];
  t.same(missing(together, rule('get,list', 'core', 'pods')), [], 'two rules add up');
});
