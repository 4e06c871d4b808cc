import t from 'tap';
import { node, TestCluster } from '../support.ts';

t.test(
  'scheduler: a pod with hostUsers false waits for a handler with user namespaces',
  async (t) => {
    const cluster = await TestCluster.start();
    t.teardown(() => cluster.stop());
    const { client } = cluster;
    const reportOn = async (name: string, handlers: Readonly<Record<string, boolean>>) => {
      const found = await client.get('Node', { name });
      const runtimeHandlers = Object.entries(handlers).map(([handler, userNamespaces]) => ({
        name: handler,
        features: { userNamespaces },
      }));
      await client.updateStatus('Node', { ...found, status: { ...found.status, runtimeHandlers } });
    };
    for (const name of ['silent', 'docker', 'containerd']) await client.create('Node', node(name));
    await reportOn('docker', { '': false });
    await client.create('RuntimeClass', { metadata: { name: 'gvisor' }, handler: 'runsc' });
    const containers = [{ name: 'main', image: 'a' }];
    for (const [name, more] of Object.entries({
      plain: {},
      classed: { runtimeClassName: 'gvisor' },
    })) {
      const spec = { containers, hostUsers: false, ...more };
      await client.create('Pod', { metadata: { namespace: 'default', name }, spec });
    }
    await cluster.lead('scheduler');
    const podNamed = (name: string) =>
      cluster.list('Pod').find((one) => one.metadata.name === name);
    const reason = () => podNamed('plain')?.status?.conditions?.[0]?.message;
    await cluster.until('it is refused', () => reason() !== undefined, 5000);
    t.match(reason(), '3 node(s) had no user namespaces');
    await reportOn('containerd', { '': true, runsc: false });
    await cluster.until(
      'it is placed',
      () => podNamed('plain')?.spec.nodeName === 'containerd',
      15_000,
    );
    await cluster.pass(15_000);
    t.equal(podNamed('classed')?.spec.nodeName, undefined);
    await reportOn('containerd', { '': true, runsc: true });
    await cluster.until(
      'the other is placed',
      () => podNamed('classed')?.spec.nodeName === 'containerd',
      15_000,
    );
  },
);
