import t from 'tap';
import { startServer } from './harness.ts';

const GROUP = '/apis/coordination.k8s.io/v1';

t.test('node leases: each authorized read of them counts, a watch until it ends', async (t) => {
  const readers = { begun: 0, open: 0 };
  const serve = async (read: () => Promise<void>) => {
    readers.begun++;
    readers.open++;
    await read().finally(() => readers.open--);
  };
  const server = await startServer(t, { leaseReaders: { serve } });
  const leases = `${GROUP}/namespaces/kube-node-lease/leases`;
  await server.ask(`${GROUP}/namespaces/kube-system/leases`);
  await server.ask('/api/v1/namespaces/kube-node-lease/configmaps');
  await server.ask(leases, { as: 'nobody' });
  t.equal(readers.begun, 0);
  for (const path of [leases, `${leases}/a`, `${GROUP}/leases`, '/state-metrics']) {
    await server.ask(path);
  }
  t.equal(readers.begun, 4);
  const watch = await server.open(`${leases}?watch=true`);
  await server.ask('/version');
  t.strictSame(readers, { begun: 5, open: 1 });
  watch.destroy();
  await server.until(() => readers.open === 0);
});
