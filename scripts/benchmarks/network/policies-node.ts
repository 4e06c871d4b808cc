/**
 * A program that must run in its own network namespace, with the arguments
 * `<pods and policies> <Services> <nodes>`. It runs the API in-process, and one node's proxy and
 * policy agent against the real kernel. It prints the table's rows as JSON. No pod has a container.
 */

import { kernelConntrack } from '../../../agents/node/common/conntrack.ts';
import { openNftables } from '../../../agents/node/common/nftables/libnftables.ts';
import { RuleHealth } from '../../../agents/node/common/nftables/rule-health.ts';
import { createPolicyAgent } from '../../../agents/node/policy/agent.ts';
import type { Sandbox } from '../../../agents/node/policy/desired.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import { nthAddress } from '../../../src/lib/ip.ts';
import type { NetworkPolicy } from '../../../src/resources/generated/kinds.ts';
import { processAgentDeps } from '../../../test/agents/node/common/agent-deps.ts';
import { testProxy } from '../../../test/agents/node/proxy/test-proxy.ts';
import { setUp } from '../../../test/client/harness.ts';
import type { Row } from '../common/report.ts';
import { serviceOf, sliceOf } from './service-scale.ts';

const CLUSTER_CIDR = '10.244.0.0/16';
const namespace = 'default';
const [count = 0, services = 0, nodes = 1] = process.argv.slice(2).map(Number);
const { client, logger: log } = await setUp();
const nftables = openNftables();
const sandboxes = new Map<string, Sandbox>();

/**
 * Each policy selects its own pod, and has its own selector for ingress. Its egress selector
 * matches 100 pods, and is shared with 99 other policies.
 */
function policyOf(index: number, port: number): NetworkPolicy {
  const pods = (key: string, value: number) => ({
    podSelector: { matchLabels: { [key]: `${value}` } },
  });
  return {
    metadata: { namespace, name: `policy-${index}` },
    spec: {
      ...pods('app', index),
      ingress: [{ from: [pods('app', (index + 1) % count)], ports: [{ port }] }],
      egress: [{ to: [pods('tier', Math.floor(index / 100))], ports: [{ port: 443 }] }],
    },
  };
}

for (let index = 0; index < count; index++) {
  const [name, ip] = [`pod-${index}`, nthAddress(CLUSTER_CIDR, index + 2)];
  const pod = await client.create('Pod', {
    metadata: { namespace, name, labels: { app: `${index}`, tier: `${Math.floor(index / 100)}` } },
    spec: { nodeName: `node-${index % nodes}`, containers: [{ name: 'main', image: 'busybox' }] },
  });
  await client.updateStatus('Pod', {
    ...pod,
    status: { ...pod.status, podIP: ip, podIPs: [{ ip }] },
  });
  await client.create('NetworkPolicy', policyOf(index, 80));
  const sandbox = {
    namespace,
    name,
    podUid: pod.metadata.uid ?? '',
    ips: [ip],
    link: `veth${index}`,
  };
  if (index % nodes === 0) sandboxes.set(name, sandbox);
}

for (let index = 0; index < services; index++) {
  await client.create('Service', serviceOf(index));
  await client.create('EndpointSlice', sliceOf(index));
}

const ranges = { clusterCidrs: [CLUSTER_CIDR], serviceCidrs: ['10.96.0.0/16'] };
const deps = processAgentDeps({ client, clock: systemClock, log }, 'node-0');
const kernel = { nftables, flows: kernelConntrack(log, systemClock) };
const proxy = testProxy(deps, { kernel }, ranges);
const agent = createPolicyAgent(
  { ...deps, ...kernel, ruleHealth: new RuleHealth(systemClock), sandboxes: async () => sandboxes },
  { ...ranges, tunnelPort: 4789, networkPolicy: true },
);

type Sample = { readonly ms: number; readonly cpuMs: number };

/** Measures from the end of `write` to the end of the nftables transaction that it causes. */
async function measure(write: () => unknown): Promise<Sample> {
  const generation = await nftables.generation?.();
  await write();
  const [beganMs, cpu] = [performance.now(), process.cpuUsage()];
  const isApplied = await agent.ask((policies) => policies.sync());
  const [ms, { user, system }] = [performance.now() - beganMs, process.cpuUsage(cpu)];
  invariant(
    isApplied && generation !== (await nftables.generation?.()),
    'each write changes the table',
    {},
  );
  return { ms, cpuMs: (user + system) / 1000 };
}

async function measureChanges(write: (index: number) => Promise<unknown>): Promise<string> {
  const samples: Sample[] = [];
  for (let index = 0; index < count; index += 8) samples.push(await measure(() => write(index)));
  const at = (field: keyof Sample, share: number) =>
    samples
      .map((sample) => sample[field])
      .sort((a, b) => a - b)
      [Math.ceil(share * samples.length) - 1]?.toFixed(1);
  return `median ${at('ms', 0.5)} ms (CPU ${at('cpuMs', 0.5)} ms), p99 ${at('ms', 0.99)} ms`;
}

function heapMib(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed / 2 ** 20;
}

const heapBefore = heapMib();
const startedMs = performance.now();
await Promise.all([proxy.start(), measure(() => agent.start())]);
const seconds = (performance.now() - startedMs) / 1000;
// Rejects unless the Services' transaction has succeeded.
await nftables.run(
  'add element ip skein service_ips/internal/10 { 10.96.0.1 . tcp . 1 . 0 : 10.0.0.1 . 1 }',
);
const goal = 'median 20 ms, p99 100 ms';
const here = `${sandboxes.size} pods on the node`;
const rows: Row[] = [
  {
    what: `${services} Services and ${count} policies over ${count} pods from nothing, ${here}`,
    measured: `${seconds.toFixed(1)} s, ${(heapMib() - heapBefore).toFixed(1)} MiB of heap`,
    goal: '5 s',
  },
  {
    what: `one policy changed, ${here}`,
    measured: await measureChanges((index) => client.update('NetworkPolicy', policyOf(index, 81))),
    goal,
  },
  {
    what: `one peer relabelled, ${here}`,
    measured: await measureChanges(async (index) => {
      const pod = client.informer('Pod').get({ namespace, name: `pod-${index + 1}` });
      invariant(pod !== undefined, 'the pod exists', { index });
      await client.update('Pod', {
        ...pod,
        metadata: { ...pod.metadata, labels: { app: `${index + 1}` } },
      });
    }),
    goal,
  },
];
await deps.actors.shutdown();
console.log(JSON.stringify(rows));
