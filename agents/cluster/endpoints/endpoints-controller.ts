/** The Endpoints controller: one Endpoints object for each Service with a selector. */

import { parseKey } from '../../../src/client/keys.ts';
import { OWN_KEY, runReconciler } from '../../../src/client/reconciler.ts';
import type { ReconcileResult } from '../../../src/client/types.ts';
import { runInSharedBudget } from '../../../src/lib/event-loop/time-budget.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { type ControllerContext, type ControllerDeps, controller } from '../common/controller.ts';
import {
  candidatesOf,
  countPodsOf,
  isManaged,
  podWatch,
  serviceWatch,
} from '../common/endpoint-pods.ts';
import { paced } from '../common/pacing.ts';
import { withTriggerTime } from '../common/trigger-time.ts';
import { decideEndpoints, decideWrite, isOurs } from './decide-endpoints.ts';

const NAME = 'endpoints';

/** Creates the Endpoints controller. */
export function createEndpointsController(deps: ControllerDeps) {
  return controller(
    deps,
    { name: NAME, component: 'endpoint-controller' },
    (context) =>
      runReconciler({
        ...context,
        name: NAME,
        concurrency: 8,
        watches: [
          serviceWatch,
          podWatch(context.client),
          // Repairs edits of Endpoints. `reconcile` skips Services without a selector.
          { kind: 'Endpoints', keys: OWN_KEY },
        ],
        reconcile: paced(
          context,
          (key) => countPodsOf(context.client, key),
          (key) => reconcile(context, key),
        ),
      }).stopped,
  );
}

async function reconcile(context: ControllerContext, key: string): Promise<ReconcileResult> {
  const { client } = context;
  const objectKey = parseKey(key);
  const service = client.informer('Service').get(objectKey);
  const present = client.informer('Endpoints').get(objectKey);
  if (!service) {
    if (present && isOurs(present)) await deleteIfPresent(client, 'Endpoints', present);
    return { kind: 'done' };
  }
  if (!isManaged(service)) return { kind: 'done' };
  const steps = decideEndpoints(service, candidatesOf(client, service));
  const next = decideWrite(present, await runInSharedBudget(context, steps));
  if (!next) return { kind: 'done' };
  const change = { service, before: present && [present], next };
  const stamped = await runInSharedBudget(context, withTriggerTime(client.informer('Pod'), change));
  if (present) await client.update('Endpoints', stamped);
  else await client.create('Endpoints', stamped);
  return { kind: 'done' };
}
