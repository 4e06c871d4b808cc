/** An API server with the controllers that aggregation involves, and a backend on loopback. */

import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import type { Test } from 'tap';
import { CLUSTER_FENCE, createControllers } from '../../../agents/cluster/index.ts';
import { createActorSystem } from '../../../src/actors/system.ts';
import { issueServing } from '../../../src/api/auth/pki.ts';
import { createLocalClient } from '../../../src/client/local-client.ts';
import { systemClock as clock } from '../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../src/lib/logger.ts';
import { seededRandom } from '../../../src/lib/random.ts';
import type { APIServiceSpec } from '../../../src/resources/generated/kinds.ts';
import { allKinds as kinds } from '../../../src/resources/registry.ts';
import { CONFIG_MAP, ExtensionServer, WARDLE } from '../../support/extension-server.ts';
import { fixedAuthority } from '../../support/fixed-authority.ts';
import { type Harness, type HarnessOptions, startServer } from '../http/harness.ts';

export const flundersIn = (namespace: string) => `${WARDLE}/namespaces/${namespace}/flunders`;
export const SERVICE = { namespace: 'kube-system', name: 'backend' };

/** Nothing is registered yet. Only the APIService controller runs; `run` starts others. */
export async function startAggregation(t: Test, options: HarnessOptions = {}) {
  const api = await startServer(t, { usage: async () => [], ...options });
  for (const name of ['default', 'kube-system']) await api.createNamespace(name);
  const { client, run } = await lead(t, api);
  run('api-services');
  await api.until(async () => (await api.ask(CONFIG_MAP)).code === 200);
  const names = { nodeName: 'backend.kube-system.svc', addresses: [] };
  const { certificatePem: cert, keyPem: key } = await issueServing(api.authority, names);
  const ask = async (path: string, body?: object) =>
    (await api.ask(path, body ? { method: 'POST', body } : {})).text;
  const backend = new ExtensionServer(ask, (await api.ask(CONFIG_MAP)).body.data, { cert, key });
  await once(backend.server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => backend.server.close().closeAllConnections());
  const { port } = backend.server.address() as AddressInfo;
  // Endpoints cannot have a loopback address.
  await client.create('Service', {
    metadata: SERVICE,
    spec: { type: 'ExternalName', externalName: '127.0.0.1' },
  });

  /** Waits for that reason of the Available condition, and returns the condition. */
  async function becomes(reason: string, name = 'v1.wardle.example.com') {
    const condition = () => client.informer('APIService').get({ name })?.status?.conditions?.[0];
    await api.until(() => condition()?.reason === reason);
    return condition();
  }

  async function register(more: Partial<APIServiceSpec> = {}, reason = 'Passed') {
    const spec = {
      group: 'wardle.example.com',
      version: 'v1',
      groupPriorityMinimum: 2000,
      versionPriority: 10,
      service: { ...SERVICE, port },
      caBundle: btoa(api.authority.certificatePem),
      ...more,
    };
    const name = `${spec.version}.${spec.group}`;
    await client.create('APIService', { metadata: { name }, spec });
    return becomes(reason, name);
  }

  /** Makes the backend answer 500, or heals it; a change of the Service brings the check forward. */
  async function setBroken(isBroken: boolean, name?: string) {
    backend.fault = isBroken ? (_request, response) => response.writeHead(500).end() : undefined;
    backend.server.closeAllConnections();
    const body = { metadata: { labels: { broken: String(isBroken) } } };
    await client.patch('Service', SERVICE, { type: 'merge', body });
    await becomes(isBroken ? 'FailedDiscoveryCheck' : 'Passed', name);
  }

  return { api, client, backend, port, run, register, becomes, setBroken };
}

async function lead(t: Test, { store, verbs, authorizer, aggregator }: Harness) {
  const common = { clock, logger, random: seededRandom(1) };
  const admin = { user: 'admin', groups: ['system:masters'] };
  const client = createLocalClient({ ...common, store, verbs, authorizer, kinds }, admin);
  const system = createActorSystem(common, { node: 'test' });
  await store.claimFence(CLUSTER_FENCE, 1);
  const all = createControllers(
    { ...common, client },
    { kinds, authority: fixedAuthority(''), aggregator },
  );
  t.teardown(async () => {
    await system.shutdown();
    client.stop();
  });
  const run = (wanted: string) => {
    const scope = { term: 1, signal: new AbortController().signal };
    for (const { name, behaviour } of all)
      if (name === wanted) system.spawn(behaviour(scope), { name });
  };
  return { client, run };
}
