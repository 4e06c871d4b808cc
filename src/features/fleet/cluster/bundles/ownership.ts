/**
 * Decides who owns an object that is in two Bundles, or in a Bundle and a file of the manifests
 * folder.
 */

import type { Owner } from '../../../../../agents/common/manifests/applier.ts';
import { claims } from '../../../../../agents/common/manifests/claims.ts';
import type { Informer } from '../../../../client/types.ts';
import { BUNDLE_ANNOTATION } from '../../../../contracts/manifests.ts';
import type { Manifest } from '../../../../resources/manifest.ts';
import type { SiteBundle } from '../../kinds/site-bundle.ts';

/** A file always wins. Of two Bundles, the first to apply an object keeps it. */
export function bundleOwner(
  name: string,
  bundles: Informer<SiteBundle>,
  manifests: Informer<Manifest>,
): Owner {
  const fileWith = (key: string) => manifests.list().find((one) => claims(one, key))?.status.file;
  const rivalsFor = (key: string): string[] =>
    bundles
      .list()
      .filter(({ metadata, status }) => metadata.name !== name && status?.objects?.includes(key))
      .map(({ metadata }) => metadata.name);
  return {
    noun: 'Bundle',
    annotation: BUNDLE_ANNOTATION,
    name,
    conflict(key, holder = name) {
      const file = fileWith(key);
      if (file !== undefined) return `it is also in ${file} of the site's manifests folder`;
      if (holder === name || !rivalsFor(key).includes(holder)) return undefined;
      return `it is also in the Bundle ${holder}`;
    },
    isClaimedByOther: (key) => fileWith(key) !== undefined || rivalsFor(key).length > 0,
  };
}
