/**
 * The ClusterRole that is aggregated into `edit`. It lists only the kinds that Skein currently
 * carries out, and so checks at admission. A fixed rule in the default roles would also let every
 * editor use the real Chaos Mesh, if that is installed.
 */

import { createUnlessPresent } from '../../../../../agents/common/writes.ts';
import type { Client } from '../../../../client/types.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import { CHAOS_KINDS, isCarriedOut, POD_FAULT_KINDS } from '../../kinds/kinds.ts';

export const EDIT_ROLE = 'system:skein:chaos-aggregate-to-edit';

const EDITED_KINDS = [
  ...POD_FAULT_KINDS,
  'Schedule',
  'Workflow',
  'StatusCheck',
  'GameDay',
] as const;
const VERBS = ['create', 'delete', 'deletecollection', 'patch', 'update'];

/**
 * Creates the role or corrects its rules. Its labels are not restored, so that an administrator can
 * remove the aggregation label.
 */
export async function ensureEditRole(client: Client): Promise<void> {
  const outlines = client.definitionOutlines();
  const rules = EDITED_KINDS.filter((kind) =>
    isCarriedOut(kind, (name) => outlines.get({ name })),
  ).map((kind) => {
    const [plural = '', ...group] = CHAOS_KINDS[kind].split('.');
    return { apiGroups: [group.join('.')], resources: [plural], verbs: VERBS };
  });
  const present = client.informer('ClusterRole').get({ name: EDIT_ROLE });
  if (present === undefined) {
    const labels = { 'rbac.authorization.k8s.io/aggregate-to-edit': 'true' };
    await createUnlessPresent(client, 'ClusterRole', {
      metadata: { name: EDIT_ROLE, labels },
      rules,
    });
  } else if (!sameJson(present.rules ?? [], rules))
    await client.update('ClusterRole', { ...present, rules });
}
