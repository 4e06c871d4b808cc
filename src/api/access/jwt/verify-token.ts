/** Verifies the signature, issuer, audience and period of a JWT. */

import { errors, type JWTPayload, type JWTVerifyOptions, jwtVerify } from 'jose';
import type { Clock } from '../../../lib/clock.ts';
import type { IssuerKeys, KeySet } from './issuer-keys.ts';

/** `why` quotes nothing of the token. `unsigned`: none of the keys has signed it. */
export type Verdict =
  | { readonly kind: 'valid'; readonly claims: JWTPayload }
  | { readonly kind: 'invalid' | 'unsigned'; readonly why: string };

export type Expected = { readonly issuerUrl: string; readonly audiences: readonly string[] };

/** Asymmetric algorithms only: a symmetric one would accept tokens signed with the public key. */
const ALGORITHMS = 'RS256 RS384 RS512 ES256 ES384 ES512 PS256 PS384 PS512 EdDSA'.split(' ');
/** Tolerance for a provider's clock that is ahead, since its tokens are used at once. */
const AHEAD_SECONDS_MAX = 60;
const EXPIRED: Verdict = { kind: 'invalid', why: 'it has expired' };
const UNSIGNED: Verdict = { kind: 'unsigned', why: 'no key of the issuer has signed it' };
const NO_KEYS: Verdict = { kind: 'unsigned', why: 'the keys of the issuer cannot be fetched' };

/**
 * Fetches the keys again if none has signed the token, whatever its `kid`: an issuer may give a new
 * key the ID of the old one. Never rejects.
 */
export async function verifyToken(
  { clock, keys }: { readonly clock: Clock; readonly keys: IssuerKeys },
  token: string,
  { issuerUrl, audiences }: Expected,
): Promise<Verdict> {
  const verifyBy = (set: KeySet) =>
    verdictOf(token, set, {
      issuer: issuerUrl,
      audience: [...audiences],
      algorithms: ALGORITHMS,
      requiredClaims: ['exp'],
      currentDate: new Date(clock.nowMs()),
      clockTolerance: AHEAD_SECONDS_MAX,
    });
  const { known } = keys;
  let verdict = known === undefined ? NO_KEYS : await verifyBy(known);
  const newer = verdict.kind === 'unsigned' ? await keys.refresh() : known;
  if (newer !== undefined && newer !== known) verdict = await verifyBy(newer);
  // The tolerance applies to tokens that are not valid yet, not to expired ones.
  const isOver = verdict.kind === 'valid' && (verdict.claims.exp ?? 0) * 1000 <= clock.nowMs();
  return isOver ? EXPIRED : verdict;
}

async function verdictOf(
  token: string,
  key: (...of: Parameters<KeySet>) => ReturnType<KeySet>,
  options: JWTVerifyOptions,
): Promise<Verdict> {
  try {
    return { kind: 'valid', claims: (await jwtVerify(token, key, options)).payload };
  } catch (error) {
    if (!(error instanceof errors.JWKSMultipleMatchingKeys)) return refusalOf(error, options);
    // Several keys match: an old and a new key share one `kid`, or the token has none. Try each.
    for await (const one of error) {
      const verdict = await verdictOf(token, async () => one, options);
      if (verdict.kind !== 'unsigned') return verdict;
    }
    return UNSIGNED;
  }
}

/**
 * The verdict for an error of jose, in our own words: some of jose's messages quote the token's
 * header.
 */
function refusalOf(error: unknown, { audience }: JWTVerifyOptions): Verdict {
  const invalid = (why: string): Verdict => ({ kind: 'invalid', why });
  if (error instanceof errors.JWKSNoMatchingKey) return UNSIGNED;
  if (error instanceof errors.JWSSignatureVerificationFailed) return UNSIGNED;
  if (error instanceof errors.JWTExpired) return EXPIRED;
  if (error instanceof errors.JOSEAlgNotAllowed) {
    return invalid(`its algorithm is none of ${ALGORITHMS.join(', ')}`);
  }
  if (!(error instanceof errors.JWTClaimValidationFailed)) {
    return invalid('it is malformed, or its key cannot be used');
  }
  if (error.claim === 'aud') return invalid(`its claim aud names none of ${audience}`);
  const isEarly = error.claim === 'nbf' && error.reason === 'check_failed';
  return invalid(
    isEarly ? 'it is not valid yet' : `its claim ${error.claim} is missing or invalid`,
  );
}
