/**
 * The stock kube-scheduler 1.34 as a second scheduler, with its stock role and leader election, over
 * HTTPS and protobuf. It is also the witness for Skein's allocator: both get the same claims.
 */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import t, { type Test } from 'tap';
import { CLUSTER_FENCE } from '../../../../agents/cluster/common/controller.ts';
import { createSchedulerController } from '../../../../agents/cluster/scheduler/scheduler-controller.ts';
import { createActorSystem } from '../../../../src/actors/system.ts';
import { kubeconfigText } from '../../../../src/api/auth/kubeconfig.ts';
import { createLocalClient } from '../../../../src/client/local-client.ts';
import type { Client } from '../../../../src/client/types.ts';
import { systemClock as clock } from '../../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../src/lib/random.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import type { AllocationResult, ResourceClaim } from '../../../../src/resources/generated/kinds.ts';
import { allKinds } from '../../../../src/resources/registry.ts';
import { type Harness, startServer } from '../../../api/http/harness.ts';
import { until } from '../../../support/dockerd.ts';
import { stockProgram } from '../../../support/stock-program.ts';
import { node, pod } from '../support.ts';
import { ask, CASES, type DeviceCase, objectsOf, podWith, randomCase } from './device-cases.ts';

const SEEDS = Number(process.env['SEEDS'] ?? 20);
const namespace = 'default';

t.setTimeout(0);

/** An API with two nodes and Skein's scheduler. */
async function start(t: Test): Promise<{ server: Harness; client: Client }> {
  const server = await startServer(t, {
    verbs: { disableAdmissionPlugins: ['TaintNodesByCondition'] },
  });
  await server.createNamespace();
  await server.createNamespace('kube-system');
  const { store, verbs } = server;
  const deps = { clock, logger, random: seededRandom(1) };
  const admin = { user: 'system:admin', groups: ['system:masters'] };
  const client = createLocalClient({ ...deps, store, verbs, kinds: allKinds }, admin);
  const body = { metadata: { labels: { 'resource.kubernetes.io/admin-access': 'true' } } };
  await client.patch('Namespace', { name: namespace }, { type: 'merge', body });
  for (const name of ['a', 'b']) await client.create('Node', node(name, { pods: '1k' }));
  await store.claimFence(CLUSTER_FENCE, 1);
  const system = createActorSystem(deps, { node: 'test' });
  const scope = { term: 1, signal: new AbortController().signal };
  system.spawn(createSchedulerController({ ...deps, client }).behaviour(scope), { name: 'own' });
  t.teardown(async () => {
    await system.shutdown();
    client.stop();
  });
  return { server, client };
}

/** Starts kube-scheduler with the profile `stock`; returns a reader of its log. */
async function startStock(t: Test, server: Harness): Promise<() => string> {
  const home = server.kubectlEnv['HOME'] ?? '';
  const [kubeconfig, config] = [join(home, 'scheduler.conf'), join(home, 'scheduler.json')];
  const credentials = await server.user('system:kube-scheduler');
  const authorityPem = server.authority.certificatePem;
  await writeFile(kubeconfig, kubeconfigText({ server: server.url, authorityPem, credentials }));
  const settings = {
    apiVersion: 'kubescheduler.config.k8s.io/v1',
    kind: 'KubeSchedulerConfiguration',
    clientConnection: { kubeconfig, qps: 1000 },
    profiles: [{ schedulerName: 'stock' }],
  };
  await writeFile(config, JSON.stringify(settings));
  const child = spawn(stockProgram('kube-scheduler'), [`--config=${config}`, '--secure-port=0'], {
    env: {},
  });
  const closed = once(child, 'close');
  let log = '';
  child.stderr.on('data', (chunk) => {
    log += chunk;
  });
  t.teardown(async () => {
    child.kill('SIGKILL');
    await closed;
  });
  return () => log;
}

async function create(client: Client, one: DeviceCase, schedulerName: string): Promise<void> {
  const { name, claims, taken = [] } = one;
  const other = taken.length === 0 ? [] : [{ requests: [ask('r')] }];
  let last: ResourceClaim | undefined;
  for (const object of objectsOf({ ...one, claims: [...claims, ...other] })) {
    last = await client.create(object.kind as 'ResourceClaim', object as ResourceClaim);
  }
  if (last !== undefined && taken.length > 0) {
    const results = taken.map((device) => ({ request: 'r', driver: name, pool: 'p', device }));
    await client.updateStatus('ResourceClaim', {
      ...last,
      status: { allocation: { devices: { results } } },
    });
  }
  await client.create('Pod', podWith(name, claimNames(one), { schedulerName }));
}

const claimNames = ({ name, claims }: DeviceCase) => claims.map((_, index) => `${name}-${index}`);

/** The allocations of the pod's claims, and the text that `expected` describes. */
async function outcomeOf(
  client: Client,
  one: DeviceCase,
): Promise<{ allocations: (AllocationResult | undefined)[]; text: string }> {
  const condition = async () =>
    findCondition(await client.get('Pod', { namespace, name: one.name }), 'PodScheduled');
  await until(`a decision on ${one.name}`, 120_000, async () => (await condition()) !== undefined);
  const allocations = claimNames(one).map(
    (name) => client.informer('ResourceClaim').get({ namespace, name })?.status?.allocation,
  );
  const results = allocations.flatMap((allocation) => allocation?.devices?.results ?? []);
  const chosen = results.map(({ request, device }) => `${request}=${device}`).join(' ');
  return { allocations, text: (await condition())?.message ?? chosen };
}

t.test(
  'stock scheduler: places pods beside ours, and allocates as ours does',
  { timeout: 0 },
  async (t) => {
    const [ours, theirs] = [await start(t), await start(t)];
    const cases = [...CASES, ...Array.from({ length: SEEDS }, (_, seed) => randomCase(seed))];
    for (const one of cases) {
      await create(ours.client, one, 'default-scheduler');
      await create(theirs.client, one, 'stock');
    }
    t.notOk(
      theirs.client
        .informer('Pod')
        .list()
        .some(({ spec }) => spec.nodeName),
      'ours leaves its pods alone',
    );
    const log = await startStock(t, theirs.server);
    for (const one of cases) {
      const [own, stock] = [await outcomeOf(ours.client, one), await outcomeOf(theirs.client, one)];
      t.strictSame(own.allocations, stock.allocations, `${one.name}: the same allocations`);
      const { expected = /=|cannot allocate/ } = one;
      const pattern = typeof expected === 'string' ? new RegExp(`^${expected}$`) : expected;
      t.match([own.text, stock.text], [pattern, pattern], `${one.name}: ${own.text.slice(0, 60)}`);
    }
    await theirs.client.create('Pod', pod('plain', { schedulerName: 'stock' }));
    await until('its event about a later pod', 60_000, async () =>
      theirs.client
        .informer('Event')
        .list()
        .some(
          ({ involvedObject, reason, reportingComponent }) =>
            involvedObject.name === 'plain' &&
            reason === 'Scheduled' &&
            reportingComponent === 'stock',
        ),
    );
    t.match(log(), /acquired lease kube-system\/kube-scheduler/i);
    t.notMatch(log(), /forbidden|failed to (list|watch)|rejected event/i);
  },
);
