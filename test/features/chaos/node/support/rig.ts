/** The chaos agent over the real store and verbs, with a node's permissions and real leases. */

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeAgent } from '../../../../../agents/node/common/node-agent.ts';
import { createPermissions } from '../../../../../src/api/auth/authorization-modes.ts';
import { createVerbs } from '../../../../../src/api/verbs/index.ts';
import { createLocalClient, type LocalClient } from '../../../../../src/client/local-client.ts';
import type { Client } from '../../../../../src/client/types.ts';
import { readText } from '../../../../../src/faults/lease-files.ts';
import type {
  Injection,
  InjectionSpec,
} from '../../../../../src/features/chaos/kinds/injection.ts';
import { CHAOS_KINDS } from '../../../../../src/features/chaos/kinds/kinds.ts';
import { createChaosAgent } from '../../../../../src/features/chaos/node/chaos-agent.ts';
import type { Injector } from '../../../../../src/features/chaos/node/injector.ts';
import type { ChaosPorts } from '../../../../../src/features/chaos/node/ports.ts';
import { systemClock as clock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';
import { allKinds } from '../../../../../src/resources/registry.ts';
import { processAgentDeps } from '../../../../agents/node/common/agent-deps.ts';
import { OF_FEATURES } from '../../../../support/features.ts';
import { createLocalStore } from '../../../../support/local-store.ts';
import { installChaosDefinitions } from '../../cluster/definitions/install.ts';
import { NO_MEMBERS } from './context.ts';

export const NODE = 'node-a';

/** An API that knows Injections, and its administrator's client. */
export async function chaosApi(): Promise<LocalClient> {
  const store = createLocalStore({ clock });
  const common = { store, kinds: allKinds, clock, logger: silentLogger, random: seededRandom(1) };
  const authorizer = createPermissions(store, ['Node', 'RBAC']).members;
  const client = createLocalClient(
    { ...common, verbs: createVerbs(common, { admission: OF_FEATURES.admission }), authorizer },
    { user: 'system:apiserver', groups: ['system:masters'] },
  );
  await installChaosDefinitions(client, ['Injection']);
  return client;
}

/** Starts the agent of `NODE`. By default the node has a quorum, and no pods. */
export async function startAgent(
  client: Client,
  runDirectory: string,
  ports: Partial<ChaosPorts>,
): Promise<NodeAgent> {
  const openPorts = async (): Promise<ChaosPorts> => ({
    readBarrier: async () => {},
    holdDown: () => {},
    dataDirectory: '/nonexistent',
    runtime: { name: 'docker', socketPath: '/nonexistent' },
    members: NO_MEMBERS,
    watchPods: () => ({ find: async () => [], exec: () => Promise.reject(new Error('no pods')) }),
    ...ports,
  });
  const deps = { ...processAgentDeps({ client, clock }, NODE), openPorts };
  const agent = createChaosAgent(deps, runDirectory);
  await agent.start();
  return agent;
}

/** By default the Injection has one target, the node. */
export async function order(client: Client, name: string, spec: Partial<InjectionSpec> = {}) {
  const whole: InjectionSpec = {
    nodeName: NODE,
    experiment: { kind: 'NodeChaos', name, uid: `uid-of-${name}` },
    faultKind: 'NodeChaos',
    fault: {},
    targets: [{ id: 'a', selectorKey: '.' }],
    ...spec,
  };
  const object = { apiVersion: 'skein.io/v1', kind: 'Injection', metadata: { name }, spec: whole };
  return (await client.create(CHAOS_KINDS.Injection, object as never)) as Injection;
}

export function amend(client: Client, name: string, spec: Partial<InjectionSpec>) {
  return client.patch(CHAOS_KINDS.Injection, { name }, { type: 'merge', body: { spec } });
}

export function injectionOf(client: Client, name: string): Injection | undefined {
  return client.informer(CHAOS_KINDS.Injection).get({ name }) as Injection | undefined;
}

/** An injector whose fault is a file in `host` for each target. It counts its changes in `log`. */
export function fileInjector(host: string, log = join(host, '..', 'log')): Injector {
  return {
    async inject({ targets, lease }) {
      const made = await lease.names();
      for (const name of made) if (!targets.some(({ id }) => id === name)) await lease.revert(name);
      for (const { id } of targets.filter(({ id }) => !made.includes(id))) {
        const path = join(host, id);
        await lease.change({ name: id, apply: ['touch', path], undo: ['rm', '-f', path] });
        appendFileSync(log, '.');
      }
      return targets.map(({ id, selectorKey }) => ({ id, selectorKey, phase: 'Injected' }));
    },
    measure: async () => ({ counters: { changes: readText(log).length } }),
  };
}
