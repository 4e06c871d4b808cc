/** Skein's proxy on the rig's node. */

import { kernelConntrack } from '../../../../../agents/node/common/conntrack.ts';
import { openNftables } from '../../../../../agents/node/common/nftables/libnftables.ts';
import { createProxy } from '../../../../../agents/node/proxy/proxy.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { silentLogger as log } from '../../../../../src/lib/logger.ts';
import { FakeInformers } from '../../../../support/fake-informers.ts';
import { NODE, type Objects, RANGES } from './objects.ts';

const informers = new FakeInformers();
const proxy = createProxy(
  {
    client: informers.client,
    nftables: openNftables(),
    flows: kernelConntrack(log, clock),
    clock,
    log,
  },
  { nodeName: NODE.metadata.name, ...RANGES },
);
let started: Promise<void> | undefined;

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
