/**
 * Identities of the controllers: each acts as the upstream controller with the same task, and
 * has its roles. Tasks of upstream's API server itself run as `system:apiserver`.
 */

/** The user that a client impersonates. */
export type Identity = { readonly user: string; readonly groups: readonly string[] };

/** Creates the objects that every cluster has, including the roles of all other identities. */
export const API_SERVER = 'system:apiserver';

/**
 * The identity of an account: a user (`system:kube-scheduler`), or a service account of kube-system
 * (`job-controller`).
 */
export function identityOf(account: string): Identity {
  if (account === API_SERVER) {
    return { user: account, groups: ['system:masters', 'system:authenticated'] };
  }
  if (account.startsWith('system:')) return { user: account, groups: ['system:authenticated'] };
  return {
    user: `system:serviceaccount:kube-system:${account}`,
    groups: [
      'system:serviceaccounts',
      'system:serviceaccounts:kube-system',
      'system:authenticated',
    ],
  };
}
