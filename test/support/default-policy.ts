/** The default ClusterRoles, which the leader creates, for tests without one. */

import { randomUUID } from 'node:crypto';
import { defaultPolicy } from '../../agents/cluster/roles/default-policy.ts';
import { objectKey } from '../../src/store/keys.ts';
import type { Store } from '../../src/store/types.ts';
import { OF_FEATURES } from './features.ts';

const REVISION = '"resourceVersion":"';

/** Puts the default ClusterRoles and their bindings into `store`, in one transaction. */
export async function putDefaultPolicy(store: Store): Promise<void> {
  const { ClusterRole, ClusterRoleBinding } = defaultPolicy(OF_FEATURES.roles);
  const group = 'rbac.authorization.k8s.io';
  const operations = [...ClusterRole, ...ClusterRoleBinding].map((object) => {
    const plural = `${String(object.kind).toLowerCase()}s`;
    const metadata = { ...object.metadata, uid: randomUUID(), resourceVersion: '' };
    const text = JSON.stringify({ ...object, metadata });
    return {
      op: 'put' as const,
      key: objectKey({ group, plural, name: object.metadata.name }),
      value: Buffer.from(text),
      revisionOffset: text.indexOf(REVISION) + REVISION.length,
    };
  });
  await store.transact({ checks: [], operations });
}
