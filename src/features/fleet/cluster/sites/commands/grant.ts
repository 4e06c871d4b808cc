/** The service account of the hub at a site, and its bindings. */

import {
  createUnlessPresent,
  deleteIfPresent,
  ifFound,
} from '../../../../../../agents/common/writes.ts';
import { formatKey } from '../../../../../client/keys.ts';
import type { Client } from '../../../../../client/types.ts';
import type { Grant } from '../../../kinds/membership.ts';

export const HUB_ACCOUNT = { namespace: 'skein-fleet', name: 'hub' } as const;

/** Marks the bindings that a join has made; those of the site's administrator are left alone. */
const LABEL = 'skein.io/fleet-grant';
const NAMESPACE_ROLES = ['admin', 'system:skein:fleet-applications'];
/**
 * The default role for a grant in the whole cluster. It is not the default for a grant in
 * namespaces, where it would let the hub lift Pod Security and quotas.
 */
const CLUSTER_ROLE = 'cluster-admin';

/** Creates what is missing, and deletes the bindings of an earlier grant. */
export async function applyGrant(client: Client, grant: Grant): Promise<void> {
  for (const name of [HUB_ACCOUNT.namespace, ...(grant.namespaces ?? [])]) {
    await createUnlessPresent(client, 'Namespace', { metadata: { name } });
  }
  await createUnlessPresent(client, 'ServiceAccount', { metadata: { ...HUB_ACCOUNT } });
  const wanted = new Set<string>();
  for (const namespace of grant.namespaces ?? [undefined]) {
    for (const role of rolesOf(grant)) {
      const key = { name: `skein-fleet:${role}`, ...(namespace && { namespace }) };
      wanted.add(formatKey(key));
      const binding = {
        metadata: { ...key, labels: { [LABEL]: 'true' } },
        roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role },
        subjects: [{ kind: 'ServiceAccount', ...HUB_ACCOUNT }],
      };
      await createUnlessPresent(client, namespace ? 'RoleBinding' : 'ClusterRoleBinding', binding);
    }
  }
  await deleteBindings(client, wanted);
}

/** Namespaces stay, since workloads are in them. */
export async function removeGrant(client: Client): Promise<void> {
  await deleteBindings(client, new Set());
  await ifFound(client.delete('ServiceAccount', HUB_ACCOUNT));
}

export function describeGrant(grant: Grant): string[] {
  const { namespaces, role = namespaces ? undefined : CLUSTER_ROLE } = grant;
  const where = namespaces
    ? `only in the namespaces ${namespaces.join(', ')}`
    : 'in all namespaces';
  const what = role ? `has the ClusterRole ${role}` : 'may manage workloads, Secrets and charts';
  const first = `The hub acts here as the ServiceAccount ${formatKey(HUB_ACCOUNT)}, which ${what} ${where}.`;
  if (role === undefined) {
    return [
      first,
      'Enforce Pod Security there, or a privileged pod makes the hub root on these machines.',
    ];
  }
  if (role !== CLUSTER_ROLE || namespaces !== undefined) return [first];
  return [
    first,
    'That includes backups, alerts, reboots, issuers and upgrades. In effect, the hub is root on these machines.',
    'To narrow that, repeat this command with --namespace or --role.',
  ];
}

function rolesOf({ role, namespaces }: Grant): readonly string[] {
  if (role !== undefined) return [role];
  return namespaces ? NAMESPACE_ROLES : [CLUSTER_ROLE];
}

async function deleteBindings(client: Client, kept: ReadonlySet<string>): Promise<void> {
  for (const kind of ['ClusterRoleBinding', 'RoleBinding'] as const) {
    for (const binding of (await client.list(kind, { labelSelector: LABEL })).items) {
      if (!kept.has(formatKey(binding.metadata))) await deleteIfPresent(client, kind, binding);
    }
  }
}
