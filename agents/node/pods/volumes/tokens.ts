/**
 * The token manager: caches service account tokens and refreshes them before they expire,
 * and when the signing key has changed.
 */

import type { Clock } from '../../../../src/lib/clock.ts';
import type { Pod, Volume } from '../../../common/kinds.ts';
import type { ServiceAccountTokens } from '../ports.ts';
import type { Tokens } from './payload.ts';

type CachedToken = {
  readonly token: string;
  readonly keyId: string | undefined;
  readonly issuedAtMs: number;
  readonly expiresAtMs: number;
};

type WantedToken = {
  /** Identifies the token among those of its pod. */
  readonly key: string;
  readonly audience?: string | undefined;
  readonly expirationSeconds?: number | bigint | undefined;
};

/** A token is refreshed after 80 % of its lifetime, or after 24 hours. */
const RENEW_SHARE = 0.8;
const RENEW_AFTER_MS = 24 * 3_600_000;
const EXPIRATION_SECONDS = 3600;

/** Keeps tokens per pod, volume and path. */
export class TokenManager {
  readonly #tokens: ServiceAccountTokens;
  readonly #clock: Clock;
  readonly #cache = new Map<string, Map<string, CachedToken>>();

  constructor(tokens: ServiceAccountTokens, clock: Clock) {
    this.#tokens = tokens;
    this.#clock = clock;
  }

  /** Tokens for a projected volume by path. */
  async tokensFor(pod: Pod, volume: Volume, signal: AbortSignal): Promise<Tokens> {
    const found = new Map<string, string>();
    for (const { serviceAccountToken } of volume.projected?.sources ?? []) {
      if (serviceAccountToken === undefined) continue;
      const { path } = serviceAccountToken;
      const wanted = { ...serviceAccountToken, key: `${volume.name}/${path}` };
      found.set(path, (await this.tokenFor(pod, wanted, signal)).token);
    }
    return found;
  }

  /** One token of the pod. If a renewal fails, returns the cached token as long as it is valid. */
  async tokenFor(pod: Pod, wanted: WantedToken, signal: AbortSignal): Promise<CachedToken> {
    const { key, audience, expirationSeconds = EXPIRATION_SECONDS } = wanted;
    const cache = this.#ofPod(pod);
    const cached = cache.get(key);
    const keyId = this.#tokens.keyId?.();
    if (cached && cached.keyId === keyId && this.#fresh(cached)) return cached;
    try {
      const issued = await this.#tokens.create(
        {
          namespace: pod.metadata.namespace ?? 'default',
          serviceAccount: pod.spec.serviceAccountName || 'default',
          audiences: audience ? [audience] : [],
          expirationSeconds: Number(expirationSeconds),
          pod: { name: pod.metadata.name, uid: pod.metadata.uid ?? '' },
        },
        signal,
      );
      const fresh = { keyId, ...issued, issuedAtMs: this.#clock.nowMs() };
      cache.set(key, fresh);
      return fresh;
    } catch (error) {
      if (cached === undefined || cached.expiresAtMs <= this.#clock.nowMs()) throw error;
      return cached;
    }
  }

  /** Drops the tokens of a terminated pod. */
  forget(podUid: string): void {
    this.#cache.delete(podUid);
  }

  #ofPod(pod: Pod): Map<string, CachedToken> {
    const uid = pod.metadata.uid ?? '';
    const known = this.#cache.get(uid) ?? new Map<string, CachedToken>();
    this.#cache.set(uid, known);
    return known;
  }

  #fresh({ issuedAtMs, expiresAtMs }: CachedToken): boolean {
    const ageMs = this.#clock.nowMs() - issuedAtMs;
    // A negative age means that the clock was ahead when the token was issued. The token may be
    // older than it seems, so renew it.
    return ageMs >= 0 && ageMs < Math.min(RENEW_AFTER_MS, (expiresAtMs - issuedAtMs) * RENEW_SHARE);
  }
}
