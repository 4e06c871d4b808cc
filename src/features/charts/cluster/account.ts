/**
 * The ServiceAccount that helm uses for one chart. It lives in a dedicated namespace, so that no
 * tenant can mount it (see "Confinement" in the README).
 */

import type { Writer } from '../../../../agents/common/manifests/object-api.ts';
import { createUnlessPresent, deleteIfPresent } from '../../../../agents/common/writes.ts';
import { isNamespaceTerminating } from '../../../client/errors.ts';
import type { Client } from '../../../client/types.ts';
import { ACCOUNTS_NAMESPACE } from '../../../resources/foreign/helm-releases.ts';
import type { HelmChart } from '../kinds/helm-chart.ts';

/** A HelmChart in this namespace gets cluster-admin. */
export const TRUSTED_NAMESPACE = 'kube-system';

const GROUPS = [
  'system:serviceaccounts',
  `system:serviceaccounts:${ACCOUNTS_NAMESPACE}`,
  'system:authenticated',
];
const TOKEN_SECONDS_MIN = 600;

/**
 * The account is cluster-admin for a chart in kube-system, and otherwise admin of the chart's
 * namespace.
 */
export class ChartAccount {
  readonly user: Writer['user'];
  /** A client that impersonates the account. */
  readonly client: Client;
  /** Tells the user how to give the account more rights. Undefined if it is cluster-admin. */
  readonly remedy: string | undefined;
  readonly #granter: Client;
  readonly #key;
  readonly #binding;

  constructor(granter: Client, { namespace, name }: HelmChart['metadata']) {
    // A namespace's name cannot contain a dot, so two charts never get the same account name.
    const account = `${namespace}.${name}`;
    const metadata = { name: `${ACCOUNTS_NAMESPACE}:${account}` };
    const isTrusted = namespace === TRUSTED_NAMESPACE;
    this.#granter = granter;
    this.#key = { namespace: ACCOUNTS_NAMESPACE, name: account };
    this.#binding = isTrusted
      ? ({ kind: 'ClusterRoleBinding', role: 'cluster-admin', metadata } as const)
      : ({ kind: 'RoleBinding', role: 'admin', metadata: { ...metadata, namespace } } as const);
    this.user = { name: `system:serviceaccount:${ACCOUNTS_NAMESPACE}:${account}`, groups: GROUPS };
    this.client = granter.as(this.user.name, GROUPS);
    this.remedy = isTrusted
      ? undefined
      : `this HelmChart is only admin of ${namespace}, so move it to ${TRUSTED_NAMESPACE} and set targetNamespace, or run: kubectl create clusterrolebinding helm-${account} --clusterrole=cluster-admin --serviceaccount=${ACCOUNTS_NAMESPACE}:${account}`;
  }

  /** Binds the account to its role, unless the chart's namespace is being deleted. */
  async grant(): Promise<void> {
    const { kind, role, metadata } = this.#binding;
    if (this.#granter.informer(kind).get(metadata) !== undefined) return;
    const roleRef = { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: role };
    const subjects = [{ kind: 'ServiceAccount', ...this.#key }];
    try {
      await createUnlessPresent(this.#granter, kind, { metadata, roleRef, subjects });
    } catch (error) {
      if (!isNamespaceTerminating(error)) throw error;
    }
  }

  /**
   * Runs `work` with a token of the account, and revokes the token when `work` ends. If that never
   * happens, the token expires after `deadlineMs`, or TOKEN_SECONDS_MIN if that is longer.
   */
  async withToken<T>(deadlineMs: number, work: (token: string) => Promise<T>): Promise<T> {
    await createUnlessPresent(this.#granter, 'Namespace', {
      metadata: { name: ACCOUNTS_NAMESPACE },
    });
    await this.#granter.create('ServiceAccount', { metadata: this.#key });
    try {
      const expirationSeconds = Math.max(TOKEN_SECONDS_MIN, Math.ceil(deadlineMs / 1000));
      const { token } = await this.#granter.requestToken(this.#key, {
        audiences: [],
        expirationSeconds,
      });
      return await work(token);
    } finally {
      await this.revokeTokens();
    }
  }

  /** Deletes the ServiceAccount. This also revokes tokens that an earlier leader gave to helm. */
  async revokeTokens(): Promise<void> {
    await deleteIfPresent(this.#granter, 'ServiceAccount', { metadata: this.#key });
  }

  /** Removes the account and its binding. */
  async remove(): Promise<void> {
    await this.revokeTokens();
    await deleteIfPresent(this.#granter, this.#binding.kind, this.#binding);
  }
}
