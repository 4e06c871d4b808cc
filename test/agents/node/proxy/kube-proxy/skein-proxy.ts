/** Skein's proxy on the rig's node. */

import { openProxyKernel } from '../../../../../agents/node/proxy/kernel.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { processAgentDeps } from '../../common/agent-deps.ts';
import { testProxy } from '../test-proxy.ts';
import { NODE, type Objects, RANGES } from './objects.ts';

const informers = new FakeInformers();
const deps = processAgentDeps({ client: informers.client, clock }, NODE.metadata.name);
const { nftables, flows, localAddresses } = openProxyKernel(deps);
const proxy = testProxy(deps, { kernel: { nftables, flows, localAddresses } }, RANGES);
let started: Promise<unknown> | undefined;

/** Creates or replaces objects, and resolves when their rules are in place. */
export async function applyObjects({ services, slices }: Objects): Promise<void> {
  informers.put('Node', NODE);
  for (const service of services) informers.put('Service', service);
  for (const slice of slices) informers.put('EndpointSlice', slice);
  started ??= proxy.start();
  await started;
  // This call applies all pending changes.
  await proxy.setHostPorts({ containerId: 'barrier', namespace: '', name: '' }, [], []);
}
