/**
 * The hashes of htpasswd. Lua checks Apache's own formats. It reaches crypt(3) only through a
 * userlist, so those hashes are written to the configuration, under names made from their digest.
 */

import { createHash } from 'node:crypto';
import type { Filter, Rule } from '../../../common/routing/model.ts';

/** `costMs` estimates the CPU time of one check. */
export type Password = { readonly costMs: number } & (
  | { readonly scheme: 'plain'; readonly text: string }
  | { readonly scheme: 'sha1'; readonly digest: Uint8Array; readonly salt: Uint8Array }
  | { readonly scheme: 'apr1'; readonly digest: string; readonly salt: string }
  | { readonly scheme: 'crypt'; readonly user: string }
);

export type PasswordSection = {
  /** Empty if no rule has a hash of crypt(3). */
  readonly lines: readonly string[];
  readonly refused: readonly { readonly source: string; readonly message: string }[];
};

const SHA1_BYTES = 20;
const APR1 = /^\$apr1\$([^$]{0,8})\$([./A-Za-z0-9]{22})$/;
const APR1_COST_MS = 3;
const BCRYPT = /^\$2[aby]\$(0[4-9]|1[0-2])\$[./A-Za-z0-9]{53}$/;
const SHA_CRYPT =
  /^\$[56]\$(?:rounds=([1-9]\d{3,4}|100000)\$)?[./A-Za-z0-9]{1,16}\$[./A-Za-z0-9]{43,86}$/;
const MD5_OR_DES_CRYPT = /^(?:\$1\$[./A-Za-z0-9]{1,8}\$[./A-Za-z0-9]{22}|[./A-Za-z0-9]{13})$/;
/** HAProxy tries every hash of a userlist when it starts or reloads. */
const LOAD_MS_MAX = 3000;

/** Undefined for a hash of an unknown format or of too high a cost: no password matches it. */
export function passwordOf(hash: string): Password | undefined {
  if (hash.startsWith('{PLAIN}')) return { scheme: 'plain', text: hash.slice(7), costMs: 0 };
  if (/^\{S?SHA\}/.test(hash)) {
    const bytes = Buffer.from(hash.slice(hash.indexOf('}') + 1), 'base64');
    const [digest, salt] = [bytes.subarray(0, SHA1_BYTES), bytes.subarray(SHA1_BYTES)];
    return { scheme: 'sha1', digest, salt, costMs: 0 };
  }
  const [, salt, digest] = APR1.exec(hash) ?? [];
  if (salt !== undefined && digest !== undefined) {
    return { scheme: 'apr1', digest, salt, costMs: APR1_COST_MS };
  }
  const costMs = cryptCostMs(hash);
  if (costMs === undefined) return undefined;
  return { scheme: 'crypt', user: createHash('sha256').update(hash).digest('hex'), costMs };
}

/** The userlist for all rules of a proxy. HAProxy needs a reload when its lines change. */
export function passwordSection(rules: Iterable<Rule>): PasswordSection {
  const users = new Map<string, string>();
  const refused: { source: string; message: string }[] = [];
  let loadMs = 0;
  // The cheapest first, so that one huge file locks out only its own users.
  const demands = [...cryptUsersBySource(rules)]
    .map(([source, own]) => ({ source, own, costMs: totalCostMs(own.values()) }))
    .sort((one, other) => one.costMs - other.costMs);
  for (const { source, own } of demands) {
    const added = [...own].filter(([user]) => !users.has(user));
    const costMs = totalCostMs(added.map(([, hash]) => hash));
    if (loadMs + costMs > LOAD_MS_MAX) {
      const message =
        'basic auth: the bcrypt and SHA-crypt hashes take too long to load, so their users ' +
        'cannot sign in: use fewer of them, a lower cost, or apr1 (htpasswd -m)';
      refused.push({ source, message });
      continue;
    }
    loadMs += costMs;
    for (const [user, hash] of added) users.set(user, hash);
  }
  const lines = [...users].map(([user, hash]) => `  user ${user} password '${hash}'`).sort();
  return { lines: lines.length === 0 ? [] : ['userlist rules_passwords', ...lines], refused };
}

/** For each `Rule.source`, the hashes by their names in the userlist. */
function cryptUsersBySource(rules: Iterable<Rule>): Map<string, Map<string, string>> {
  const sources = new Map<string, Map<string, string>>();
  for (const rule of rules) {
    for (const filter of filtersOf(rule)) {
      if (filter.type !== 'basic-auth') continue;
      for (const [, hash] of filter.users) {
        const password = passwordOf(hash);
        if (password?.scheme !== 'crypt') continue;
        const own = sources.get(rule.source) ?? new Map<string, string>();
        sources.set(rule.source, own.set(password.user, hash));
      }
    }
  }
  return sources;
}

function filtersOf({ filters, action }: Rule): readonly Filter[] {
  if (action.type !== 'forward') return filters;
  return [...filters, ...action.targets.flatMap((target) => target.filters ?? [])];
}

function totalCostMs(hashes: Iterable<string>): number {
  return [...hashes].reduce((sum, hash) => sum + (cryptCostMs(hash) ?? 0), 0);
}

/**
 * The estimated CPU time of checking a crypt(3) hash. Undefined unless the whole text is a valid
 * hash, so that no text can inject configuration.
 */
function cryptCostMs(hash: string): number | undefined {
  const bcrypt = BCRYPT.exec(hash);
  if (bcrypt !== null) return 2 ** Number(bcrypt[1]) / 16;
  const sha = SHA_CRYPT.exec(hash);
  if (sha !== null) return Number(sha[1] ?? 5000) / 1500;
  return MD5_OR_DES_CRYPT.test(hash) ? 0.25 : undefined;
}
