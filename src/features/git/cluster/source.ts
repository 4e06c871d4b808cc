/** Where a GitRepository's commits come from, and what decides how they are read. Pure. */

import { hash } from 'node:crypto';
import { canonicalJson } from '../../../../agents/common/writes.ts';
import type { Informer } from '../../../client/types.ts';
import type { Secret } from '../../../resources/generated/kinds.ts';
import type { Remote } from '../checkout/types.ts';
import type { GitRepository } from '../kinds/git-repository.ts';

const INPUTS_DIGITS = 16;

/** The branch or tag. */
export function refOf({ spec: { ref } }: GitRepository): Remote['ref'] {
  return ref.tag === undefined
    ? { kind: 'branch', name: ref.branch ?? '' }
    : { kind: 'tag', name: ref.tag };
}

/** True if both follow the same branch or tag of the same URL. */
export const isSameSource = (one: GitRepository, other: GitRepository): boolean =>
  one.spec.url === other.spec.url && canonicalJson(refOf(one)) === canonicalJson(refOf(other));

/** The names of the repository's Secrets, by the field of the spec that gives them. */
export function secretNamesOf({ spec }: GitRepository) {
  return {
    secretRef: spec.secretRef?.name,
    'verify.secretRef': spec.verify?.secretRef.name,
    'decryption.secretRef': spec.decryption?.secretRef.name,
  };
}

/**
 * Returns a digest of all that, besides the commit, determines the folders: the relevant fields of
 * the spec, and the keys for verifying and decrypting. The server's credentials are not included.
 */
export function inputsOf(repository: GitRepository, secrets: Informer<Secret>): string {
  const { namespace } = repository.metadata;
  const { url, ref, paths, targetNamespace, bundles, verify, decryption } = repository.spec;
  const keys = [verify, decryption].map(
    (use) => use && (secrets.get({ namespace, name: use.secretRef.name })?.data ?? 'none'),
  );
  const text = canonicalJson([url, ref, paths, targetNamespace, bundles, keys]);
  return hash('sha256', text).slice(0, INPUTS_DIGITS);
}

/** The start of a commit's id, as git prints it. */
export const shortId = (commit: string): string => commit.slice(0, 7);
