/**
 * Kustomize ends the name of a generated ConfigMap with a hash of its data, so that a change replaces
 * the pods that use it. It has hashed the placeholders, so a site hashes again with their values.
 */

import { hash } from 'node:crypto';
import type { ManifestObject } from '../../../../../agents/common/manifests/documents.ts';
import type { ObjectApi } from '../../../../../agents/common/manifests/object-api.ts';
import { BUNDLE_ANNOTATION } from '../../../../contracts/manifests.ts';
import { sameJson } from '../../../../resources/common/equality.ts';
import type { ConfigMap } from '../../../../resources/generated/kinds.ts';
import { canonicalText } from '../../kinds/bundle-content.ts';

type Site = Pick<ObjectApi, 'stored'> & { readonly bundle: string; readonly namespace: string };

/** In kustomize's alphabet. */
const SUFFIX = /-[2456789bcdfghkmt]{10}\b/g;

/** The new names of one release. */
export class GeneratedNames {
  readonly #site: Site;
  /** By the suffix that kustomize gave. */
  readonly #suffixes = new Map<string, string>();

  constructor(site: Site) {
    this.#site = site;
  }

  get count(): number {
    return this.#suffixes.size;
  }

  /** Takes note of a document before and after its placeholders were filled. */
  note(parsed: unknown, filled: unknown): void {
    const { kind, metadata, data } = filled as Partial<ConfigMap>;
    if (kind !== 'ConfigMap' || typeof metadata?.name !== 'string') return;
    const suffix = metadata.name.match(SUFFIX)?.at(-1);
    if (!suffix || !metadata.name.endsWith(suffix)) return;
    if (sameJson(data, (parsed as ConfigMap).data)) return;
    const { bundle, namespace, stored } = this.#site;
    // Release 0.4.0 kept kustomize's name. Until a value changes, no pod is replaced for that.
    const key = `/core/configmaps/${metadata.namespace || namespace}/${metadata.name}`;
    const live = stored(key)?.object as ConfigMap | undefined;
    if (live?.metadata.annotations?.[BUNDLE_ANNOTATION] === bundle && sameJson(live.data, data))
      return;
    this.#suffixes.set(suffix, `-${hash('sha256', canonicalText([suffix, data])).slice(0, 10)}`);
  }

  /** Returns it with the new names, wherever kustomize has put the old ones. */
  rename(object: ManifestObject): ManifestObject {
    if (this.count === 0) return object;
    const renamed = (text: string) => text.replace(SUFFIX, (old) => this.#suffixes.get(old) ?? old);
    return { ...object, name: renamed(object.name), json: renamed(object.json) };
  }
}
