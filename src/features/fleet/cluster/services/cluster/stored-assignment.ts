/** The hub's last assignment, in a ConfigMap: a new leader needs it before it reaches the hub. */

import type { Client } from '../../../../../client/types.ts';
import { jsonOrUndefined } from '../../../../../lib/json-or-undefined.ts';
import { sameJson } from '../../../../../resources/common/equality.ts';
import {
  ASSIGNMENT_CONFIG_MAP,
  OWNS_ZONE_LABEL,
} from '../../../../../resources/networking/multicluster.ts';
import { fits } from '../../../kinds/messages.ts';
import {
  NOTHING_ASSIGNED,
  SERVICES_ASSIGNMENT,
  type ServicesAssignment,
} from '../../../kinds/services.ts';
import { hubOwners } from './objects.ts';

const FIELD = 'assignment.json';

/** Returns NOTHING_ASSIGNED if no assignment is stored, or if the stored one is not valid. */
export function readAssignment(client: Client): ServicesAssignment {
  const text = client.informer('ConfigMap').get(ASSIGNMENT_CONFIG_MAP)?.data?.[FIELD];
  const value = jsonOrUndefined(text);
  return fits(SERVICES_ASSIGNMENT.schema, value) ? value : NOTHING_ASSIGNED;
}

/** Writes the ConfigMap only if the assignment or its owner has changed. */
export async function writeAssignment(
  client: Client,
  assignment: ServicesAssignment,
): Promise<void> {
  const present = client.informer('ConfigMap').get(ASSIGNMENT_CONFIG_MAP);
  const ownerReferences = hubOwners(client);
  const isOwned = !present || sameJson(present.metadata.ownerReferences, ownerReferences);
  if (isOwned && sameJson(readAssignment(client), assignment)) return;
  const labels = sameJson(assignment, NOTHING_ASSIGNED) ? {} : { [OWNS_ZONE_LABEL]: 'true' };
  await client[present ? 'update' : 'create']('ConfigMap', {
    metadata: { ...ASSIGNMENT_CONFIG_MAP, labels, ownerReferences },
    data: { [FIELD]: JSON.stringify(assignment) },
  });
}
