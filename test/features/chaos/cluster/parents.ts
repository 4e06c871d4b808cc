/** A cluster for the tests of Schedules and Workflows. The test plays the controllers of their children. */

import type { Test } from 'tap';
import { controller, type RunController } from '../../../../agents/cluster/common/controller.ts';
import type { KindName } from '../../../../src/client/types.ts';
import { createChaosController } from '../../../../src/features/chaos/cluster/chaos-controller.ts';
import {
  apiVersionOf,
  CHAOS_ACCOUNT,
  CHAOS_KINDS,
  type ChaosKind,
} from '../../../../src/features/chaos/kinds/kinds.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { TestCluster } from '../../../agents/cluster/support.ts';
import type { Loose } from '../../../api/verbs/harness.ts';
import { installChaosDefinitions, optIn } from './definitions/install.ts';

export const POD_KILL = { action: 'pod-kill', mode: 'one', selector: {} };
export const POD_FAILURE = { ...POD_KILL, action: 'pod-failure' };

export async function startParents(t: Test, run: RunController) {
  const cluster = await TestCluster.start({ features: (deps) => [createChaosController(deps)] });
  t.teardown(() => cluster.stop());
  const { client, clock, random } = cluster;
  await installChaosDefinitions(client);
  await optIn(client, 'default');
  const nameOf = (kind: ChaosKind) => CHAOS_KINDS[kind] as KindName;
  const keyOf = (name: string) => ({ namespace: 'default', name });
  const settle = () => cluster.pass(100);
  let leadership = new AbortController();
  const world = {
    cluster,
    settle,
    list: (kind: ChaosKind): Loose[] => [...cluster.list(nameOf(kind))],
    get: (kind: ChaosKind, name: string): Loose => client.informer(nameOf(kind)).get(keyOf(name)),
    async create(kind: ChaosKind, name: string, spec: object) {
      const object: Loose = { apiVersion: apiVersionOf(kind), kind, metadata: keyOf(name), spec };
      await client
        .as('ada', ['system:masters'])
        .create(nameOf(kind), JSON.parse(JSON.stringify(object)));
      await settle();
    },
    async annotate({ kind, metadata }: Loose, annotations: object) {
      await client.patch(nameOf(kind), metadata, {
        type: 'merge',
        body: { metadata: { annotations } },
      });
      await settle();
    },
    async report({ kind, metadata }: Loose, status: object) {
      const options = ['StatusCheck', 'Workflow', 'GameDay'].includes(kind)
        ? ({ subresource: 'status' } as const)
        : {};
      const patch = { type: 'merge', body: { status } } as const;
      await client
        .as('system:apiserver', ['system:masters'])
        .patch(nameOf(kind), metadata, patch, options);
      await settle();
    },
    async remove({ kind, metadata }: Loose) {
      await client.delete(nameOf(kind), metadata);
      await settle();
    },
    async pass(seconds: number) {
      clock.advance(seconds * 1000);
      await settle();
    },
    killLeader: () => leadership.abort(),
    async lead() {
      leadership.abort();
      leadership = new AbortController();
      const { signal } = leadership;
      await cluster.lead();
      const deps = { client: cluster.clientOfAgents, clock, random, logger: silentLogger };
      const created = controller(deps, { name: 'chaos', component: CHAOS_ACCOUNT }, (context) =>
        run({ ...context, signal: AbortSignal.any([signal, context.signal]) }),
      );
      cluster.spawn(`chaos-${cluster.term}`, created, cluster.term);
      await settle();
    },
  };
  await world.lead();
  return world;
}
