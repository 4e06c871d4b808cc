/** Decides the next step of a Secret that holds a token. Pure. */

import type { Secret, ServiceAccount } from '../../common/kinds.ts';

export const ACCOUNT_TOKEN = 'kubernetes.io/service-account-token';
export const BOOTSTRAP_TOKEN = 'bootstrap.kubernetes.io/token';
const ACCOUNT_NAME = 'kubernetes.io/service-account.name';
const ACCOUNT_UID = 'kubernetes.io/service-account.uid';

export type Step =
  | { readonly kind: 'leave' }
  /** Delete the Secret: its service account is gone, or it is an expired bootstrap token. */
  | { readonly kind: 'delete' }
  | { readonly kind: 'look-again'; readonly atMs: number }
  /** The Secret needs the account's token. */
  | { readonly kind: 'fill'; readonly uid: string };

/** True for a Secret that this controller manages. */
export function isToken({ type }: Secret): boolean {
  return type === ACCOUNT_TOKEN || type === BOOTSTRAP_TOKEN;
}

/** The name of the service account whose token a Secret holds; empty for all other Secrets. */
export function accountOf({ type, metadata }: Secret): string {
  return type === ACCOUNT_TOKEN ? (metadata.annotations?.[ACCOUNT_NAME] ?? '') : '';
}

/** The next step; `account` is the one that the Secret names, if it exists. */
export function nextStep(
  secret: Secret,
  account: ServiceAccount | undefined,
  { nowMs, authority }: { readonly nowMs: number; readonly authority: string },
): Step {
  if (secret.type !== ACCOUNT_TOKEN) return bootstrapStep(secret, nowMs);
  const { uid } = account?.metadata ?? {};
  const noted = secret.metadata.annotations?.[ACCOUNT_UID] ?? '';
  // A recreated account with the same name has another uid.
  if (uid === undefined || (noted !== '' && noted !== uid)) return { kind: 'delete' };
  const whole = ['token', 'namespace'].every((key) => (secret.data?.[key] ?? '') !== '');
  const hasAuthority = secret.data?.['ca.crt'] === base64(authority);
  return noted === uid && whole && hasAuthority ? { kind: 'leave' } : { kind: 'fill', uid };
}

/** The Secret with the token, the CA certificate and the namespace. */
export function filled(
  secret: Secret,
  {
    uid,
    token,
    authority,
  }: { readonly uid: string; readonly token: string; readonly authority: string },
): Secret {
  const { metadata } = secret;
  return {
    ...secret,
    metadata: { ...metadata, annotations: { ...metadata.annotations, [ACCOUNT_UID]: uid } },
    data: {
      ...secret.data,
      token: base64(token),
      'ca.crt': base64(authority),
      namespace: base64(metadata.namespace ?? ''),
    },
  };
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');

function bootstrapStep({ data }: Secret, nowMs: number): Step {
  const expiration = Buffer.from(data?.['expiration'] ?? '', 'base64').toString();
  const atMs = Date.parse(expiration);
  if (Number.isNaN(atMs)) return { kind: 'leave' };
  return atMs <= nowMs ? { kind: 'delete' } : { kind: 'look-again', atMs };
}
