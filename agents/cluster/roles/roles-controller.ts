/**
 * Reconciles the default roles and bindings whenever a leader starts, and updates the rules of
 * aggregated roles.
 */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, KindMap, ReconcileResult } from '../../../src/client/types.ts';
import { invariant } from '../../../src/lib/invariant.ts';
import { sameMeaning } from '../../../src/resources/common/equality.ts';
import { API_SERVER } from '../../common/identity.ts';
import { createUnlessPresent } from '../../common/writes.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import { aggregatedRules, completeBinding, completeRole } from './decide-roles.ts';
import { type DefaultPolicy, defaultPolicy, type FeatureRoles } from './default-policy.ts';

const NAME = 'roles';
/** The reconciler's key for all aggregated roles; no default object has this name. */
const AGGREGATION = 'aggregation';

type PolicyKind = keyof DefaultPolicy;

/** Creates the controller of default and aggregated roles. */
export function createRolesController(deps: ControllerDeps, ofFeatures: FeatureRoles = {}) {
  const names = {
    name: NAME,
    component: 'clusterrole-aggregation-controller',
    account: API_SERVER,
  };
  return controller(deps, names, (context) => {
    const { client } = context;
    const defaults = defaultsByKey(defaultPolicy(ofFeatures));
    // The default ClusterRoles that have not been restored yet. Aggregation waits for them, because
    // aggregated roles would otherwise get too few rules.
    const missing = new Set(
      [...defaults].flatMap(([key, { kind }]) => (kind === 'ClusterRole' ? key : [])),
    );
    const restoreOne = async (key: string): Promise<ReconcileResult> => {
      await restore(client, defaults.get(key));
      if (missing.delete(key) && missing.size === 0) reconciler.add(AGGREGATION);
      return { kind: 'done' };
    };
    const reconciler = runReconciler({
      ...context,
      name: NAME,
      watches: [
        { kind: 'ClusterRole', keys: () => (missing.size === 0 ? [AGGREGATION] : []) },
        // These watches only start the informers and queue nothing. An administrator's changes are
        // kept until the next leader starts.
        { kind: 'ClusterRoleBinding', keys: () => [] },
        { kind: 'Role', keys: () => [] },
        { kind: 'RoleBinding', keys: () => [] },
      ],
      reconcile: (key) => (key === AGGREGATION ? aggregate(client) : restoreOne(key)),
    });
    for (const key of defaults.keys()) reconciler.add(key);
    return reconciler.stopped;
  });
}

type Default = { [K in PolicyKind]: { readonly kind: K; readonly wanted: KindMap[K] } }[PolicyKind];

function defaultsByKey(policy: DefaultPolicy): ReadonlyMap<string, Default> {
  const all: Default[] = [
    ...policy.ClusterRole.map((wanted) => ({ kind: 'ClusterRole' as const, wanted })),
    ...policy.ClusterRoleBinding.map((wanted) => ({ kind: 'ClusterRoleBinding' as const, wanted })),
    ...policy.Role.map((wanted) => ({ kind: 'Role' as const, wanted })),
    ...policy.RoleBinding.map((wanted) => ({ kind: 'RoleBinding' as const, wanted })),
  ];
  return new Map(
    all.map((one) => {
      const { namespace = '', name } = one.wanted.metadata;
      return [`${one.kind} ${namespace}/${name}`, one];
    }),
  );
}

async function restore(client: Client, found: Default | undefined): Promise<void> {
  invariant(found !== undefined, 'a key names a default role or binding', {});
  switch (found.kind) {
    case 'ClusterRole':
    case 'Role':
      return write(client, found.kind, found.wanted, completeRole);
    default:
      return write(client, found.kind, found.wanted, completeBinding);
  }
}

async function write<K extends PolicyKind>(
  client: Client,
  kind: K,
  wanted: KindMap[K],
  complete: (present: KindMap[K], wanted: KindMap[K]) => KindMap[K] | undefined,
): Promise<void> {
  const present = client.informer(kind).get(wanted.metadata);
  if (present === undefined) {
    await createUnlessPresent(client, kind, wanted);
    return;
  }
  const completed = complete(present, wanted);
  if (completed !== undefined) await client.update(kind, completed);
}

/**
 * An aggregated role may be selected itself: its change triggers another round, until nothing
 * changes.
 */
async function aggregate(client: Client): Promise<ReconcileResult> {
  const all = client.informer('ClusterRole').list();
  for (const role of all) {
    if (role.aggregationRule === undefined) continue;
    const rules = aggregatedRules(role, all);
    if (!sameMeaning(rules, role.rules)) await client.update('ClusterRole', { ...role, rules });
  }
  return { kind: 'done' };
}
