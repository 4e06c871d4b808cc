import t from 'tap';
import { createPermissions } from '../../../../src/api/auth/authorization-modes.ts';
import { createLocalClient } from '../../../../src/client/local-client.ts';
import { systemClock as clock } from '../../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { memberAuthorizer } from '../../../../src/membership/member-permissions.ts';
import { allKinds } from '../../../../src/resources/registry.ts';
import { setUp } from '../../../api/verbs/harness.ts';
import { agentDeps } from '../common/agent-deps.ts';
import { MemoryNftables } from '../common/nftables/memory-nftables.ts';
import { testProxy } from './test-proxy.ts';

t.test('proxy: publishes host ports with the permissions of its user', async (t) => {
  const { store, verbs } = await setUp();
  const authorizer = memberAuthorizer(store, createPermissions(store, ['Node', 'RBAC']));
  const common = { verbs, kinds: allKinds, store, clock, logger, random: seededRandom(1) };
  const client = createLocalClient(
    { ...common, authorizer },
    { user: 'system:kube-proxy', groups: ['system:authenticated'] },
  );
  const nftables = new MemoryNftables();
  const proxy = testProxy(
    agentDeps(t, { client, clock }, 'n'),
    { kernel: { nftables } },
    { clusterCidrs: ['10.244.0.0/16'], serviceCidrs: ['10.96.0.0/16'] },
  );
  t.teardown(async () => {
    await proxy.stop();
    client.stop();
  });
  await proxy.start();
  await proxy.setHostPorts(
    { containerId: 'c', namespace: 'default', name: 'p' },
    ['10.244.1.2'],
    [{ protocol: 'TCP', hostPort: 8080, containerPort: 80 }],
  );
  t.match(JSON.stringify(nftables.dump()), 'tcp . 8080","10.244.1.2 . 80');
});
