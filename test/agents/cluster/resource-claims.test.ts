import t from 'tap';
import { controllerReference } from '../../../agents/common/owners.ts';
import { pod, TestCluster } from './support.ts';

t.test('resource claims: a claim that a finished pod controls is deleted', async (t) => {
  const cluster = await TestCluster.start();
  t.teardown(() => cluster.stop());
  const { client } = cluster;
  await cluster.lead('resource-claims');
  const resourceClaims = ['owned', 'shared'].map((name) => ({ name, resourceClaimName: name }));
  const owner = await client.create('Pod', pod('p', { resourceClaims }));
  for (const { name } of resourceClaims) {
    const reference = { ...controllerReference(owner, 'v1', 'Pod'), controller: name === 'owned' };
    await client.create('ResourceClaim', {
      metadata: { namespace: 'default', name, ownerReferences: [reference] },
      spec: { devices: { requests: [{ name: 'r', exactly: { deviceClassName: 'gpu' } }] } },
    });
  }
  const names = () => cluster.list('ResourceClaim').map(({ metadata }) => metadata.name);
  await cluster.pass(100);
  t.equal(names().length, 2);
  await client.updateStatus('Pod', { ...owner, status: { ...owner.status, phase: 'Succeeded' } });
  await cluster.pass(100);
  t.strictSame(names(), ['shared']);
});
