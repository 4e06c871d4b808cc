/** What the settings of a node put into its Node, through the real API with NodeRestriction. */

import { tmpdir } from 'node:os';
import t, { type Test } from 'tap';
import { identityOf } from '../../../../../agents/common/identity.ts';
import { nodeNetwork } from '../../../../../agents/node/network/plan.ts';
import { readNodeFacts } from '../../../../../agents/node/pods/node-object/facts.ts';
import {
  type NodeActorDeps,
  nodeBehaviour,
} from '../../../../../agents/node/pods/node-object/node-actor.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { agentOptions } from '../../../../../src/node/agents/agent-options.ts';
import type { CommonCore } from '../../../../../src/node/context.ts';
import { resolveConfig } from '../../../../../src/settings/config.ts';
import { TestCluster } from '../../../cluster/support.ts';

const facts = await readNodeFacts(tmpdir());
const KEY = { name: 'n' };
const reserved = { kubeReserved: {}, systemReserved: {}, eviction: {} };

async function setUp(t: Test) {
  const warnings: string[] = [];
  const warn = (_: object, text: string) => void warnings.push(text);
  const logger = { ...silentLogger, warn, child: () => logger } as typeof silentLogger;
  const cluster = await TestCluster.start({ logger });
  t.teardown(() => cluster.stop());
  const { user, groups } = identityOf('system:node:n');
  const deps = {
    client: cluster.client.as(user, groups),
    runtime: {
      info: async () => ({ version: 'docker://1', handlers: [''], recursiveReadOnly: [] }),
      images: async () => [],
    },
    devices: { counts() {} },
    pressures: () => [],
    clock: cluster.clock,
    facts,
  } as unknown as NodeActorDeps;
  let running: ReturnType<typeof cluster.system.spawn> | undefined;
  let starts = 0;
  const sync = async () => {
    running?.tell({ kind: 'sync' });
    await cluster.pass(100);
    return cluster.client.get('Node', KEY);
  };
  const start = async (flags: object) => {
    if (running) await cluster.system.stop(running);
    const { config } = resolveConfig({ flags: { nodeName: 'n', ...flags }, environment: {} });
    const core = { cluster: config, nodeAddresses: ['192.0.2.1'] } as unknown as CommonCore;
    const behaviour = nodeBehaviour(deps, { ...agentOptions(core, config).pods, reserved });
    running = cluster.system.spawn(behaviour, { name: `node-${starts++}` }) as typeof running;
    return sync();
  };
  return { client: cluster.client, start, sync, warnings };
}

t.test('registration: labels are set at each start, and taints only at the first', async (t) => {
  const { client, start, sync, warnings } = await setUp(t);
  const taints = [{ key: 'gpu', value: 'a', effect: 'NoSchedule' }];
  const first = await start({ nodeLabel: 'a=1,b=1', nodeTaint: 'gpu=a:NoSchedule', maxPods: '7' });
  t.hasStrict(first, { metadata: { labels: { a: '1', b: '1' } }, spec: { taints } });
  t.equal(first.status?.allocatable?.['pods'], '7');
  t.ok(first.status?.declaredFeatures?.includes('RestartAllContainersOnContainerExits'));
  await client.patch('Node', KEY, { type: 'merge', body: { metadata: { labels: { b: 'mine' } } } });
  t.equal((await sync()).metadata.labels?.['b'], 'mine');
  t.strictSame(warnings, []);
  const later = await start({
    nodeLabel: 'a=2,c=2',
    nodeTaint: 'db:NoExecute',
    providerId: 'x://1',
  });
  t.hasStrict(later.metadata.labels, { a: '2', b: 'mine', c: '2' });
  t.strictSame(later.spec, { taints, providerID: 'x://1' });
  t.equal(later.status?.capacity?.['pods'], '110');
  t.match(warnings.splice(0), [/kubectl taint node n --overwrite db:NoExecute$/]);
  await start({ providerId: 'x://2' });
  t.match(warnings, [/the Node has x:\/\/1/]);
});

t.test("registration: a cloud's addresses stay, and tunnels keep the node's own", async (t) => {
  const { client, start, sync } = await setUp(t);
  const node = await start({ cloudProvider: 'external' });
  t.match(node.spec.taints, [{ key: 'node.cloudprovider.kubernetes.io/uninitialized' }]);
  const addresses = [{ type: 'ExternalIP', address: '192.0.2.1' }];
  await client.updateStatus('Node', { ...node, status: { ...node.status, addresses } });
  const initialized = await sync();
  t.strictSame(initialized.status?.addresses, addresses);
  t.strictSame(nodeNetwork(initialized, ['IPv4']).addresses, ['192.0.2.1']);
  const without = await start({});
  t.equal(without.status?.addresses?.[0]?.type, 'InternalIP');
  t.notOk(without.metadata.annotations?.['alpha.kubernetes.io/provided-node-ip']);
});
