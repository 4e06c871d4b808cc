/** Runs the pod network behind the policy agent in a test host: one JSON request and answer a line. */

import { createInterface } from 'node:readline';
import { POD_RANGE_KIND } from '../../../../agents/common/pod-ranges.ts';
import { PROXY_ANNOTATION } from '../../../../agents/common/routing/ingress-services.ts';
import { openNftables } from '../../../../agents/node/common/nftables/libnftables.ts';
import { RuleHealth } from '../../../../agents/node/common/nftables/rule-health.ts';
import type { PodNetworkTarget } from '../../../../agents/node/common/pod-attachment.ts';
import { policyAround } from '../../../../agents/node/index.ts';
import { defaultConfig } from '../../../../agents/node/network/cni.ts';
import { createCniRunner } from '../../../../agents/node/network/cni-runner.ts';
import { createPodNetwork } from '../../../../agents/node/network/pod-network.ts';
import { systemClock } from '../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { FakeInformers } from '../../../support/fake-informers.ts';
import { podRange } from '../../../support/pod-range.ts';
import { type HostName, networkOf } from '../../../support/two-hosts.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { processAgentDeps } from '../common/agent-deps.ts';
import { CLUSTER_CIDRS, loadWorld, PROXY_UID, type World } from './world.ts';

export type WorkerRequest =
  | { readonly world: World }
  | { readonly attach: PodNetworkTarget }
  | { readonly detach: PodNetworkTarget };

const [nodeName = '', stateDir = '', mode] = process.argv.slice(2);
const networkOfHost = (name: string) => networkOf(name as HostName, ['IPv4', 'IPv6']);
const informers = new FakeInformers({ synced: false });
for (const { name, addresses, podCidrs } of ['a', 'b'].map(networkOfHost)) {
  const status = { addresses: addresses.map((address) => ({ type: 'InternalIP', address })) };
  const annotations = { [PROXY_ANNOTATION]: JSON.stringify({ uid: PROXY_UID }) };
  informers.put('Node', { metadata: { name, annotations }, spec: { podCIDRs: podCidrs }, status });
}
for (const cidr of ['10.245.0.0/16', 'fd03::/56']) informers.put(POD_RANGE_KIND, podRange(cidr));
// A refused transaction or a needless rebuild would otherwise be repaired unseen.
const fail = (...problem: unknown[]): void => {
  console.error(...problem);
  process.exit(1);
};
const log = { ...silentLogger, warn: fail, error: fail, child: () => log };
const network = createPodNetwork({
  cni: createCniRunner(['/opt/cni/bin', '/usr/lib/cni']),
  config: async () => defaultConfig(networkOfHost(nodeName).podCidrs, 1430, stateDir),
  publish: async () => {},
  stateDir,
  log: silentLogger,
});
/** In the mode `no-fib`: a kernel without nft_fib_inet, whose third refusal is one that lasts. */
function withoutFib() {
  const nftables = openNftables();
  const { run } = nftables;
  const clock = new VirtualClock();
  nftables.run = (script) => {
    clock.advance(10_000);
    return run(script.replaceAll(' fib ', ' no-such-expression '));
  };
  return { ruleHealth: new RuleHealth(clock), log: silentLogger };
}
const kernel = mode === 'no-fib' ? withoutFib() : { ruleHealth: new RuleHealth(systemClock), log };
const deps = processAgentDeps({ client: informers.client, clock: systemClock }, nodeName);
const { podNetwork: pods, policy: agent } = policyAround(
  network,
  { ...deps, ...kernel },
  {
    networkPolicy: mode !== 'off',
    clusterCidrs: CLUSTER_CIDRS,
    serviceCidrs: ['10.96.0.0/16'],
  },
);
await agent.start();

function perform(request: WorkerRequest): Promise<unknown> {
  const { signal } = new AbortController();
  if ('attach' in request) return pods.attach(request.attach, signal);
  if ('detach' in request) return pods.detach(request.detach, signal);
  loadWorld(informers, request.world);
  informers.sync();
  return agent.ask((policies) => policies.sync());
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify((await perform(JSON.parse(line))) ?? null));
}
process.exit(0);
