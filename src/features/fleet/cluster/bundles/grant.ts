/** What the site lets its hub do: the rights of the ServiceAccount that the Hub object names. */

import { CLUSTER_FENCE } from '../../../../../agents/cluster/common/controller.ts';
import { serviceAccountIdentity } from '../../../../../agents/common/identity.ts';
import type { ObjectApi, Writer } from '../../../../../agents/common/manifests/object-api.ts';
import type { Right } from '../common/context.ts';

/** Access to the API as one particular user. */
export type Access = {
  readonly objectApi: ObjectApi;
  /** True if the user has the right in all namespaces. Rejects if a webhook fails. */
  allows(right: Right): Promise<boolean>;
};

export type BundlePorts = { accessAs(writer: Writer): Access };

export type Grant = Access & {
  /** As `namespace/name`. */
  readonly account: string;
  /**
   * Whether the ServiceAccount exists. Its role bindings would still apply after its deletion, but
   * whoever deletes the account means to end the hub's access.
   */
  readonly exists: boolean;
  readonly isAdministrator: boolean;
};

/** The rights of a ServiceAccount as they are now, for the leader of `term`. */
export async function grantOf(
  { namespace, name }: { readonly namespace: string; readonly name: string },
  ports: BundlePorts,
  term: number,
): Promise<Grant> {
  const identity = serviceAccountIdentity(namespace, name);
  const user = { name: identity.user, groups: identity.groups };
  const access = ports.accessAs({ user, fence: { name: CLUSTER_FENCE, term } });
  const account = `${namespace}/${name}`;
  return {
    ...access,
    account,
    exists: access.objectApi.stored(`/core/serviceaccounts/${account}`) !== undefined,
    isAdministrator: await access.allows({ verb: '*', group: '*', resource: '*' }),
  };
}
