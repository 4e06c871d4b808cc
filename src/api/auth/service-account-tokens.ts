/**
 * Service account tokens: JSON web tokens signed with the cluster's ES256 key, with upstream's
 * claims under `kubernetes.io`. A token is valid until it expires, or until its service account or
 * bound object is deleted.
 */

import { randomUUID } from 'node:crypto';
import {
  decodeJwt,
  exportPKCS8,
  generateKeyPair,
  type JWK,
  type JWTPayload,
  jwtVerify,
  SignJWT,
} from 'jose';
import type { Clock } from '../../lib/clock.ts';
import { invariant } from '../../lib/invariant.ts';
import { isoSeconds } from '../../lib/iso-seconds.ts';
import { isClockSet, OUTLASTING_MS } from '../../lib/unset-clock.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { StoreReader } from '../../store/types.ts';
import type { IssuedToken, TokenIssuer, TokenRequest, UserInfo } from '../types.ts';
import { serviceAccountGroups } from './service-account-groups.ts';
import type { TokenKey, TokenKeys } from './token-keys.ts';

/** Issuer and default audience of this cluster's tokens. */
export const DEFAULT_ISSUER = 'https://kubernetes.default.svc.cluster.local';
/**
 * Requested lifetime of a pod's injected token, a little over an hour: nodes renew it at four
 * fifths.
 */
export const INJECTED_TOKEN_SECONDS = 3_607;
/**
 * Actual lifetime of such a token. Programs with an old client library read it only at start; newer
 * ones reload the file. The claim `warnafter` says when it should have been renewed; the token is
 * still bound to its pod.
 */
const EXTENDED_SECONDS = 365 * 24 * 3_600;
const NOT_BEFORE_SLACK_SECONDS = 60;
/** Cache size of verified tokens, so that a busy client costs one signature check only. */
const VERIFIED_TOKENS_MAX = 4096;
/** A pod's tokens are accepted for this long after its grace period, as upstream. */
const DELETED_POD_LEEWAY_MS = 60_000;
const INVALID_SINCE_LABEL = 'kubernetes.io/legacy-token-invalid-since';

/** The cluster state that token verification reads. */
export interface LiveObjects {
  /** The uid of a live object; undefined if it does not exist, is being deleted or is invalidated. */
  uidOf(
    kind: 'ServiceAccount' | 'Pod' | 'Secret' | 'Node',
    namespace: string,
    name: string,
  ): string | undefined;
}

export type TokenComponents = { readonly clock: Clock; readonly live: LiveObjects };

export type TokenOptions = {
  readonly keys: TokenKeys;
  /** Default DEFAULT_ISSUER. */
  readonly issuer?: string;
  /** Audiences that this API accepts. Default: the issuer alone. */
  readonly audiences?: readonly string[];
};

/** The issuer and public keys, for other verifiers of tokens. */
export type TokenVerification = {
  /** The claim `iss`. */
  readonly name: string;
  /** JSON web keys, the one in use first. */
  publicKeys(): readonly JWK[];
};

/** Signs and verifies tokens of service accounts. */
export interface ServiceAccountTokens extends TokenIssuer {
  readonly issuer: TokenVerification;
  /** The audiences that this API accepts. */
  readonly audiences: readonly string[];
  /** The user of a valid token; undefined if it is not from this issuer or no longer valid. */
  verify(token: string, audiences?: readonly string[]): Promise<VerifiedToken | undefined>;
}

export type VerifiedToken = { readonly user: UserInfo; readonly audiences: readonly string[] };

type Reference = { readonly name: string; readonly uid: string };
type KubernetesClaims = {
  readonly namespace: string;
  readonly serviceaccount: Reference;
  readonly pod?: Reference;
  readonly secret?: Reference;
  readonly node?: Reference;
  /** Seconds since the epoch. */
  readonly warnafter?: number;
};

const PREFIXES = {
  ServiceAccount: '/core/serviceaccounts/',
  Pod: '/core/pods/',
  Secret: '/core/secrets/',
  Node: '/core/nodes/',
} as const;

/** A new ES256 signing key as PKCS #8 PEM. */
export async function createTokenKey(): Promise<string> {
  const { privateKey } = await generateKeyPair('ES256', { extractable: true });
  return exportPKCS8(privateKey);
}

/** Creates the issuer and verifier with the cluster's keys. */
export function createServiceAccountTokens(
  components: TokenComponents,
  options: TokenOptions,
): ServiceAccountTokens {
  const { clock, live } = components;
  const { keys, issuer = DEFAULT_ISSUER, audiences: own = [issuer] } = options;
  let verifiedWith: readonly TokenKey[] = [];
  const verified = new Map<string, JWTPayload>();

  async function payloadOf(token: string): Promise<JWTPayload | undefined> {
    const present = keys();
    if (present !== verifiedWith) {
      // Cached results are only valid as long as the keys.
      verified.clear();
      verifiedWith = present;
    }
    const known = verified.get(token);
    if (known !== undefined) return known;
    // If the issuing node's clock was ahead, `nbf` lies in the future, and the pod would be locked
    // out until then. So verify as of `nbf` if that is later than now. `verify` checks the expiry
    // against the real time.
    const fromMs = (notBeforeOf(token) ?? 0) * 1000;
    const currentDate = new Date(Math.max(clock.nowMs(), fromMs));
    for (const { publicKey } of present) {
      const payload = await jwtVerify(token, publicKey, {
        issuer,
        algorithms: ['ES256'],
        currentDate,
      }).then(
        (result) => result.payload,
        () => undefined,
      );
      if (payload === undefined) continue;
      if (verified.size >= VERIFIED_TOKENS_MAX) {
        const [oldest] = verified.keys();
        if (oldest !== undefined) verified.delete(oldest);
      }
      if (present === verifiedWith) verified.set(token, payload);
      return payload;
    }
    return undefined;
  }

  async function verify(
    token: string,
    wanted: readonly string[] = own,
  ): Promise<VerifiedToken | undefined> {
    const payload = await payloadOf(token);
    if (payload === undefined) return undefined;
    // Cached tokens expire, too, so every use checks the expiry.
    if ((payload.exp ?? 0) * 1000 <= clock.nowMs()) {
      verified.delete(token);
      return undefined;
    }
    const given = typeof payload.aud === 'string' ? [payload.aud] : (payload.aud ?? []);
    const audiences = given.filter((audience) => wanted.includes(audience));
    const claims = claimsOf(payload);
    if (audiences.length === 0 || claims === undefined || !isLive(claims, live)) return undefined;
    return { user: userOf(claims, payload.jti), audiences };
  }

  return {
    issue: (request) => issue(request, { keys, issuer, audiences: own }, clock),
    verify,
    audiences: own,
    issuer: { name: issuer, publicKeys: () => keys().map(({ jwk }) => jwk) },
  };
}

async function issue(
  request: TokenRequest,
  { keys, issuer, audiences: own }: Required<TokenOptions>,
  clock: Clock,
): Promise<IssuedToken> {
  const audiences = request.audiences.length === 0 ? own : request.audiences;
  const nowSeconds = Math.floor(clock.nowMs() / 1000);
  const expires = nowSeconds + request.expirationSeconds;
  const bound = request.boundObject;
  const isExtended =
    request.expirationSeconds === INJECTED_TOKEN_SECONDS &&
    bound?.kind === 'Pod' &&
    audiences.every((audience) => own.includes(audience));
  const claims: KubernetesClaims = {
    namespace: request.namespace,
    serviceaccount: { name: request.serviceAccount, uid: request.serviceAccountUid },
    ...(bound === undefined
      ? {}
      : { [bound.kind.toLowerCase()]: { name: bound.name, uid: bound.uid } }),
    ...(request.node === undefined ? {} : { node: request.node }),
    ...(isExtended ? { warnafter: expires } : {}),
  };
  // If this node's clock is not set, a year from now is long past by the real time, which other
  // nodes use to verify the token, as this node will later. Use a lifetime that covers the gap.
  const extendedSeconds = isClockSet(clock.nowMs()) ? EXTENDED_SECONDS : OUTLASTING_MS / 1000;
  const [key] = keys();
  invariant(key !== undefined, 'there is a key to sign with', {});
  const token = await new SignJWT({ 'kubernetes.io': claims })
    .setProtectedHeader({ alg: 'ES256', typ: 'JWT', kid: key.jwk.kid })
    .setIssuer(issuer)
    .setSubject(`system:serviceaccount:${request.namespace}:${request.serviceAccount}`)
    .setAudience([...audiences])
    .setIssuedAt(nowSeconds)
    .setNotBefore(nowSeconds - NOT_BEFORE_SLACK_SECONDS)
    .setExpirationTime(isExtended ? nowSeconds + extendedSeconds : expires)
    .setJti(randomUUID())
    .sign(key.privateKey);
  const expirationTimestamp = isoSeconds(expires * 1000);
  return { token, expirationTimestamp, audiences };
}

function claimsOf(payload: JWTPayload): KubernetesClaims | undefined {
  const claims = payload['kubernetes.io'] as Partial<KubernetesClaims> | undefined;
  if (claims === undefined || typeof claims.namespace !== 'string') return undefined;
  if (typeof claims.serviceaccount?.name !== 'string') return undefined;
  return claims as KubernetesClaims;
}

/** The service account and the bound object must have the uids that the token was issued for. */
function isLive(claims: KubernetesClaims, live: LiveObjects): boolean {
  const { namespace, serviceaccount, pod, secret, node } = claims;
  if (live.uidOf('ServiceAccount', namespace, serviceaccount.name) !== serviceaccount.uid) {
    return false;
  }
  if (pod !== undefined && live.uidOf('Pod', namespace, pod.name) !== pod.uid) return false;
  if (secret !== undefined && live.uidOf('Secret', namespace, secret.name) !== secret.uid) {
    return false;
  }
  // In a pod's token, the node is informational; the pod decides.
  if (node === undefined || pod !== undefined) return true;
  return live.uidOf('Node', '', node.name) === node.uid;
}

function userOf(claims: KubernetesClaims, jti: string | undefined): UserInfo {
  const { namespace, serviceaccount, pod, node } = claims;
  const extra: Record<string, readonly string[]> = {};
  if (jti !== undefined) extra['authentication.kubernetes.io/credential-id'] = [`JTI=${jti}`];
  if (pod !== undefined) {
    extra['authentication.kubernetes.io/pod-name'] = [pod.name];
    extra['authentication.kubernetes.io/pod-uid'] = [pod.uid];
  }
  if (node !== undefined) {
    extra['authentication.kubernetes.io/node-name'] = [node.name];
    extra['authentication.kubernetes.io/node-uid'] = [node.uid];
  }
  return {
    name: `system:serviceaccount:${namespace}:${serviceaccount.name}`,
    uid: serviceaccount.uid,
    groups: serviceAccountGroups(namespace),
    extra,
  };
}

/** The `nbf` claim of a token, unverified; undefined if the text is not a JWT. */
function notBeforeOf(token: string): number | undefined {
  try {
    return decodeJwt(token).nbf;
  } catch {
    return undefined;
  }
}

/**
 * Reads uids from `store`; objects that are being deleted do not count as live, except pods in
 * their grace period.
 */
export function createLiveObjects(store: Pick<StoreReader, 'get'>, clock: Clock): LiveObjects {
  return {
    uidOf(kind, namespace, name) {
      const found = store.get(`${PREFIXES[kind]}${namespace}/${name}`);
      if (found === undefined) return undefined;
      const { metadata, type } = found.object as KubeObject & { readonly type?: string };
      const isTokenSecret = type === 'kubernetes.io/service-account-token';
      if (isTokenSecret && metadata.labels?.[INVALID_SINCE_LABEL]) return undefined;
      if (metadata.deletionTimestamp === undefined) return metadata.uid;
      // A terminating pod needs its token to clean up, so the token stays valid for the grace
      // period plus a leeway. A finalizer or a lost node that keeps the pod longer must not extend
      // this.
      const endMs = Date.parse(metadata.deletionTimestamp) + DELETED_POD_LEEWAY_MS;
      return kind === 'Pod' && clock.nowMs() <= endMs ? metadata.uid : undefined;
    },
  };
}
