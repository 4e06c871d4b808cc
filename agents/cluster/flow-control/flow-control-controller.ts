/**
 * Maintains the default objects of API Priority and Fairness, and reports flow schemas whose
 * priority level does not exist.
 */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { KindMap } from '../../../src/client/types.ts';
import { isoSeconds } from '../../../src/lib/iso-seconds.ts';
import { findCondition } from '../../../src/resources/common/conditions.ts';
import { API_SERVER } from '../../common/identity.ts';
import type { FlowSchema, FlowSchemaCondition } from '../../common/kinds.ts';
import { createUnlessPresent, deleteIfPresent } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import { danglingCondition, LEVELS, maintain, SCHEMAS } from './decide-flow-control.ts';

type FlowKind = 'FlowSchema' | 'PriorityLevelConfiguration';

const NAME = 'flow-control';

/** Creates the flow control controller. */
export function createFlowControlController(deps: ControllerDeps) {
  return controller(deps, { name: NAME, component: NAME, account: API_SERVER }, async (context) => {
    const { client } = context;
    const schemas = client.informer('FlowSchema');
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [
        { kind: 'FlowSchema', keys: ({ metadata }) => [`FlowSchema/${metadata.name}`] },
        {
          kind: 'PriorityLevelConfiguration',
          keys: ({ metadata: { name } }) => [
            `PriorityLevelConfiguration/${name}`,
            ...schemas
              .list()
              .filter(({ spec }) => spec.priorityLevelConfiguration.name === name)
              .map(({ metadata }) => `FlowSchema/${metadata.name}`),
          ],
        },
      ],
      reconcile: async (key) => {
        const [kind = '', name = ''] = key.split('/');
        if (kind === 'FlowSchema') {
          await keep(context, kind, name, SCHEMAS);
          await tellDangling(context, name);
        } else await keep(context, 'PriorityLevelConfiguration', name, LEVELS);
        return { kind: 'done' };
      },
    });
    // Levels first, so that no schema is reported as dangling.
    for (const name of Object.keys(LEVELS)) reconciler.add(`PriorityLevelConfiguration/${name}`);
    for (const name of Object.keys(SCHEMAS)) reconciler.add(`FlowSchema/${name}`);
    await reconciler.stopped;
  });
}

async function keep<K extends FlowKind>(
  { client }: ControllerContext,
  kind: K,
  name: string,
  specs: Readonly<Record<string, KindMap[K]['spec']>>,
): Promise<void> {
  const present = client.informer(kind).get({ name });
  const decision = maintain<KindMap[K]>(name, present, specs);
  switch (decision.kind) {
    case 'create':
      await createUnlessPresent(client, kind, decision.object);
      return;
    case 'update':
      await client.update(kind, decision.object);
      return;
    case 'delete':
      if (present !== undefined) await deleteIfPresent(client, kind, present);
      return;
    case 'keep':
      return;
  }
}

function sameTold(a: FlowSchemaCondition, b: FlowSchemaCondition): boolean {
  return a.status === b.status && a.message === b.message;
}

async function tellDangling({ client, clock }: ControllerContext, name: string): Promise<void> {
  const schema: FlowSchema | undefined = client.informer('FlowSchema').get({ name });
  if (schema === undefined) return;
  const level = client
    .informer('PriorityLevelConfiguration')
    .get({ name: schema.spec.priorityLevelConfiguration.name });
  const wanted = danglingCondition(schema, level !== undefined);
  const present = findCondition(schema, 'Dangling');
  if (present !== undefined && sameTold(present, wanted)) return;
  const others = (schema.status?.conditions ?? []).filter(({ type }) => type !== wanted.type);
  const condition = { ...wanted, lastTransitionTime: isoSeconds(clock.nowMs()) };
  const status = { ...schema.status, conditions: [...others, condition] };
  await client.updateStatus('FlowSchema', { ...schema, status });
}
