/**
 * Kustomize ends the name of a generated ConfigMap with a hash of its data, so that a change
 * replaces the pods that use it. That hash covers the placeholders and not their values, so a site
 * computes a new suffix after filling them in.
 */

import { hash } from 'node:crypto';
import type { ManifestObject } from '../../../../../agents/common/manifests/documents.ts';
import type { ObjectApi } from '../../../../../agents/common/manifests/object-api.ts';
import { BUNDLE_ANNOTATION } from '../../../../contracts/manifests.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import type { ConfigMap } from '../../../../resources/generated/kinds.ts';
import { canonicalText } from '../../kinds/bundle-content.ts';

type Site = Pick<ObjectApi, 'stored'> & { readonly bundle: string; readonly namespace: string };

/** Matches the hash suffix that kustomize generates, which uses only these characters. */
const SUFFIX = /-[2456789bcdfghkmt]{10}\b/g;

/** Computes the new names of the generated ConfigMaps of one release. */
export class GeneratedNames {
  readonly #site: Site;
  /** Maps each suffix that kustomize generated to the site's own. */
  readonly #suffixes = new Map<string, string>();

  constructor(site: Site) {
    this.#site = site;
  }

  get count(): number {
    return this.#suffixes.size;
  }

  /**
   * Takes a document before and after its placeholders were filled. If it is a generated ConfigMap
   * whose data has changed, records a new suffix for it.
   */
  note(parsed: unknown, filled: unknown): void {
    const { kind, metadata, data } = filled as Partial<ConfigMap>;
    if (kind !== 'ConfigMap' || typeof metadata?.name !== 'string') return;
    const suffix = metadata.name.match(SUFFIX)?.at(-1);
    if (!suffix || !metadata.name.endsWith(suffix)) return;
    if (sameJson(data, (parsed as ConfigMap).data)) return;
    const { bundle, namespace, stored } = this.#site;
    // Release 0.4.0 applied the ConfigMap under kustomize's name. Keep that name as long as the
    // live data is the same, so that upgrading Skein replaces no pods.
    const key = `/core/configmaps/${metadata.namespace || namespace}/${metadata.name}`;
    const live = stored(key)?.object as ConfigMap | undefined;
    if (live?.metadata.annotations?.[BUNDLE_ANNOTATION] === bundle && sameJson(live.data, data))
      return;
    this.#suffixes.set(suffix, `-${hash('sha256', canonicalText([suffix, data])).slice(0, 10)}`);
  }

  /** Returns the object with the new suffixes, in its own name and in all references. */
  rename(object: ManifestObject): ManifestObject {
    if (this.count === 0) return object;
    const renamed = (text: string) => text.replace(SUFFIX, (old) => this.#suffixes.get(old) ?? old);
    return { ...object, name: renamed(object.name), json: renamed(object.json) };
  }
}
