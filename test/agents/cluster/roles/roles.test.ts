/** Default roles and their bindings, and roles that aggregate others. */

import t from 'tap';
import { defaultPolicy } from '../../../../agents/cluster/roles/default-policy.ts';
import type { ClusterRole } from '../../../../src/resources/generated/kinds.ts';
import { uncoveredRules } from '../../../../src/resources/rbac/policy-rules.ts';
import { OF_FEATURES } from '../../../support/features.ts';
import { TestCluster } from '../support.ts';

const rule = (resource: string, ...verbs: string[]) => ({
  apiGroups: ['acme.com'],
  resources: [resource],
  verbs,
});

const wholePolicy = (cluster: TestCluster) => {
  const { ClusterRole, ClusterRoleBinding, Role, RoleBinding } = defaultPolicy(OF_FEATURES.roles);
  return (
    cluster.list('ClusterRole').length >= ClusterRole.length &&
    cluster.list('ClusterRoleBinding').length >= ClusterRoleBinding.length &&
    cluster.list('Role').length >= Role.length &&
    cluster.list('RoleBinding').length >= RoleBinding.length
  );
};

const roleNamed = (cluster: TestCluster, name: string): ClusterRole => {
  const found = cluster.client.informer('ClusterRole').get({ name });
  if (found === undefined) throw new Error(`there is no ${name}`);
  return found;
};

t.test(
  'roles: a new cluster gets the default roles and bindings, in their namespaces',
  async (t) => {
    const cluster = await TestCluster.start();
    t.teardown(() => cluster.stop());
    await cluster.lead('roles', 'namespace');
    await cluster.until('the whole policy', () => wholePolicy(cluster));
    const { revision } = { revision: cluster.store.revision() };
    await cluster.pass(5_000);
    t.equal(cluster.store.revision(), revision, 'and then writes nothing more');
    const admin = roleNamed(cluster, 'admin').rules ?? [];
    t.same(
      uncoveredRules(admin, roleNamed(cluster, 'edit').rules ?? []),
      [],
      'admin has all of edit',
    );
    t.same(uncoveredRules(admin, roleNamed(cluster, 'view').rules ?? []), [], 'and all of view');
  },
);

t.test('roles: the next leader restores missing rules, and keeps additions', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await cluster.lead('roles', 'namespace');
  await cluster.until('the whole policy', () => wholePolicy(cluster));
  const discovery = roleNamed(cluster, 'system:discovery');
  const own = { verbs: ['get'], nonResourceURLs: ['/own'] };
  await client.update('ClusterRole', { ...discovery, rules: [own] });
  const basic = roleNamed(cluster, 'system:basic-user');
  const annotations = { 'rbac.authorization.kubernetes.io/autoupdate': 'false' };
  const metadata = { ...basic.metadata, annotations };
  await client.update('ClusterRole', { ...basic, metadata, rules: [] });
  await client.delete('ClusterRoleBinding', { name: 'system:discovery' });
  await cluster.lead('roles');
  await cluster.until('the whole policy', () => wholePolicy(cluster));
  await cluster.until('rules', () => roleNamed(cluster, 'system:discovery').rules?.length !== 1);
  const { rules = [] } = roleNamed(cluster, 'system:discovery');
  t.same(uncoveredRules(rules, [own, ...(discovery.rules ?? [])]), []);
  t.same(roleNamed(cluster, 'system:basic-user').rules ?? [], [], 'protected by its annotation');
});

t.test(
  'roles: labelled roles are aggregated, also transitively, until the label is removed',
  async (t) => {
    const cluster = await TestCluster.start();
    t.teardown(() => cluster.stop());
    const { client } = cluster;
    await cluster.lead('roles', 'namespace');
    await cluster.until('the whole policy', () => wholePolicy(cluster));
    const labels = { 'rbac.authorization.k8s.io/aggregate-to-view': 'true' };
    const widgets = rule('widgets', 'get');
    await client.create('ClusterRole', { metadata: { name: 'acme', labels }, rules: [widgets] });
    const has = (name: string) =>
      uncoveredRules(roleNamed(cluster, name).rules ?? [], [widgets]).length === 0;
    await cluster.until('admin can see widgets', () => has('admin'));
    t.ok(has('view') && has('edit'));
    await client.delete('ClusterRole', { name: 'acme' });
    await cluster.until('nobody can', () => !['admin', 'edit', 'view'].some(has));
  },
);
