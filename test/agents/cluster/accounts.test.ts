/** Controllers are held to the roles of the accounts that they act as. The whole folder's tests run so; here is what they may not do. */

import t from 'tap';
import { defaultPolicy } from '../../../agents/cluster/roles/default-policy.ts';
import { identityOf } from '../../../agents/common/identity.ts';
import { isForbidden } from '../../../src/client/errors.ts';
import type { Client } from '../../../src/client/types.ts';
import { OF_FEATURES } from '../../support/features.ts';
import { pod, TestCluster } from './support.ts';

const SECRET = { namespace: 'default', name: 's' };

function as(client: Client, account: string): Client {
  const { user, groups } = identityOf(account);
  return client.as(user, groups);
}

const outcome = (work: Promise<unknown>) =>
  work.then(
    () => 'done',
    (error: unknown) => (isForbidden(error) ? 'forbidden' : error),
  );

t.test('accounts: the job controller may create pods, and not read secrets', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  await cluster.client.create('Secret', { metadata: SECRET });
  const controller = as(cluster.client, 'job-controller');
  t.equal(await outcome(controller.create('Pod', pod('a'))), 'done');
  t.equal(await outcome(controller.get('Secret', SECRET)), 'forbidden');
  t.equal(await outcome(controller.list('Secret', { namespace: 'default' })), 'forbidden');
  t.equal(
    await outcome(controller.patch('Secret', SECRET, { type: 'merge', body: {} })),
    'forbidden',
  );
  t.equal(await outcome(controller.delete('Secret', SECRET)), 'forbidden');
  t.throws(() => controller.informer('Secret'), {
    message:
      'secrets is forbidden: User "system:serviceaccount:kube-system:job-controller" cannot list resource "secrets" in API group "" at the cluster scope',
  });
  t.equal(await outcome(as(cluster.client, 'unheard-of').get('Pod', SECRET)), 'forbidden');
});

t.test('accounts: a role removed by an administrator takes effect', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  const controller = as(client, 'job-controller');
  t.equal(await outcome(controller.create('Pod', pod('a'))), 'done', 'before there are roles');
  await cluster.lead('roles', 'namespace');
  const policy = defaultPolicy(OF_FEATURES.roles);
  const kinds = Object.keys(policy) as (keyof typeof policy)[];
  await cluster.until('the whole policy', () =>
    kinds.every((kind) => cluster.list(kind).length >= policy[kind].length),
  );
  t.equal(await outcome(controller.get('Secret', SECRET)), 'forbidden');
  t.equal(await outcome(controller.create('Pod', pod('b'))), 'done');
  await client.delete('ClusterRoleBinding', { name: 'system:controller:job-controller' });
  t.equal(await outcome(controller.create('Pod', pod('c'))), 'forbidden');
});
