/**
 * Decides who owns an object that is in a GitRepository and also in a file of the manifests folder,
 * a Bundle or another GitRepository.
 */

import type { Owner } from '../../../../../agents/common/manifests/applier.ts';
import { claims, manifestsOf } from '../../../../../agents/common/manifests/claims.ts';
import { parseKey } from '../../../../client/keys.ts';
import type { Client } from '../../../../client/types.ts';
import { GIT_ANNOTATION } from '../../../../contracts/manifests.ts';
import { GIT_REPOSITORIES } from '../../kinds/git-repository.ts';

/**
 * How to move an object from a file or Bundle to git. Files and Bundles prune an object even if a
 * GitRepository lists it, because that repository's users can write its status.
 */
const HOW_TO_MOVE =
  'to move it to git without its deletion, annotate it there with helm.sh/resource-policy: keep, and drop it once this cluster shows that';

/**
 * Files and Bundles win over a GitRepository, since they belong to the administrator. Of two
 * GitRepositories, the one that applied the object first keeps it. `name` is `namespace/name`.
 * `hasHeir` returns true if another GitRepository wants the object and may write it.
 */
export function gitOwner(name: string, client: Client, hasHeir: (key: string) => boolean): Owner {
  const superiorWith = (key: string): string | undefined => {
    const file = manifestsOf(client)
      .list()
      .find((one) => claims(one, key));
    if (file) return `${file.status.file} of the manifests folder`;
    const bundle = client
      .informer('sitebundles.skein.io')
      .list()
      .find(({ status }) => status?.objects?.includes(key));
    return bundle && `the Bundle ${bundle.metadata.name}`;
  };
  const rivalWith = (key: string, holder: string): string | undefined => {
    const rival = client.informer(GIT_REPOSITORIES.name).get(parseKey(holder));
    return holder !== name && rival?.status?.objects?.includes(key)
      ? `the GitRepository ${holder}`
      : undefined;
  };
  return {
    noun: 'commit',
    annotation: GIT_ANNOTATION,
    name,
    conflict(key, holder = name) {
      const superior = superiorWith(key);
      const other = superior ? `${superior} (${HOW_TO_MOVE})` : rivalWith(key, holder);
      return other && `it is also in ${other}`;
    },
    isClaimedByOther: (key) => superiorWith(key) !== undefined || hasHeir(key),
  };
}
