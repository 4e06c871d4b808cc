/** The SiteBundles, and the Secrets with their contents and inputs. */

import { deleteIfPresent } from '../../../../../agents/common/writes.ts';
import type { Client, Informer } from '../../../../client/types.ts';
import { parseJson } from '../../../../lib/exact-json.ts';
import { KeyedMutex } from '../../../../lib/keyed-mutex.ts';
import { type BundleContent, digestOfText } from '../../kinds/bundle-content.ts';
import { type Release, SITE_BUNDLES, type SiteBundle } from '../../kinds/site-bundle.ts';
import type { SiteInputs } from './render.ts';

export const SITE_BUNDLE_TYPE = { apiVersion: 'skein.io/v1', kind: 'SiteBundle' } as const;

const NAMESPACE = 'kube-system';
const SECRET_NAME = /^skein-bundle\.(.+)\.[0-9a-f]{32}$/;

const keyOf = (bundle: string, digest: string) => ({
  namespace: NAMESPACE,
  name: `skein-bundle.${bundle}.${digest.slice(-32)}`,
});

/** The releases that a site runs, may still apply, or may roll back to. */
export const releasesOf = ({ spec, status }: SiteBundle): Release[] =>
  [spec.assignment?.release, status?.applied, status?.lastGood].flatMap((one) => one ?? []);

export class BundleStore {
  readonly bundles: Informer<SiteBundle>;
  readonly #client: Client;
  readonly #mutex = new KeyedMutex();
  /** A cache of the parsed values that matched their digests, by the name of the Secret. */
  readonly #verified = new Map<string, unknown>();

  constructor(client: Client) {
    this.#client = client;
    this.bundles = client.informer(SITE_BUNDLES.name);
  }

  /**
   * Calls `listener` with a Bundle's name when one of its Secrets is deleted. Returns the function
   * that unsubscribes.
   */
  onLoss(listener: (bundle: string) => void): () => void {
    return this.#client.informer('Secret').subscribe(
      ({ type, key }) => {
        const [, bundle] = SECRET_NAME.exec(key.name) ?? [];
        if (type !== 'deleted' || key.namespace !== NAMESPACE || bundle === undefined) return;
        this.#verified.delete(key.name);
        listener(bundle);
      },
      undefined,
      { changesOnly: true },
    );
  }

  /**
   * Returns the release's content, or undefined if its Secret is missing or damaged. The variants
   * of its images are left out unless the release has `usesVariants`.
   */
  content(bundle: string, { contentDigest, usesVariants }: Release): BundleContent | undefined {
    const content = this.#read(bundle, contentDigest) as BundleContent | undefined;
    if (usesVariants || content?.images === undefined) return content;
    return { ...content, images: content.images.map(({ variants: _, ...image }) => image) };
  }

  inputs(bundle: string, { inputsDigest }: Release): SiteInputs | undefined {
    return this.#read(bundle, inputsDigest) as SiteInputs | undefined;
  }

  /**
   * Stores the JSON in a Secret named by its digest. `refer` should make the SiteBundle name that
   * digest. It runs under the same lock, so that `sweep` cannot delete the Secret in between.
   */
  async put({ metadata }: SiteBundle, json: string, refer?: () => Promise<void>): Promise<void> {
    const { name, uid = '' } = metadata;
    const digest = digestOfText(json);
    const key = keyOf(name, digest);
    const unlock = await this.#mutex.take(name);
    try {
      if (this.#read(name, digest) === undefined) {
        await deleteIfPresent(this.#client, 'Secret', { metadata: key });
        await this.#client.create('Secret', {
          metadata: { ...key, ownerReferences: [{ ...SITE_BUNDLE_TYPE, name, uid }] },
          type: 'skein.io/bundle',
          immutable: true,
          data: { json: Buffer.from(json).toString('base64') },
        });
      }
      await refer?.();
    } finally {
      unlock();
    }
  }

  /** Deletes the Secrets of a Bundle that none of its releases needs. */
  async sweep(name: string): Promise<void> {
    const unlock = await this.#mutex.take(name);
    try {
      const bundle = this.bundles.get({ name });
      const needed = (bundle ? releasesOf(bundle) : [])
        .flatMap(({ contentDigest, inputsDigest }) => [contentDigest, inputsDigest])
        .map((digest) => keyOf(name, digest).name);
      for (const key of this.#client.informer('Secret').keys(NAMESPACE)) {
        if (SECRET_NAME.exec(key.name)?.[1] !== name || needed.includes(key.name)) continue;
        await deleteIfPresent(this.#client, 'Secret', {
          metadata: { ...key, namespace: NAMESPACE },
        });
      }
    } finally {
      unlock();
    }
  }

  /**
   * Replaces one field regardless of concurrent writes. Fails if the SiteBundle has been recreated
   * under the same name.
   */
  async write(
    { metadata }: SiteBundle,
    path: '/spec/assignment' | '/status',
    value: object,
  ): Promise<void> {
    const body = [
      { op: 'test', path: '/metadata/uid', value: metadata.uid },
      { op: 'add', path, value: JSON.parse(JSON.stringify(value)) },
    ];
    const options = path === '/status' ? ({ subresource: 'status' } as const) : {};
    await this.#client.patch(
      SITE_BUNDLES.name,
      { name: metadata.name },
      { type: 'json', body },
      options,
    );
  }

  #read(bundle: string, digest: string): unknown {
    const key = keyOf(bundle, digest);
    if (!this.#verified.has(key.name)) {
      const base64 = this.#client.informer('Secret').get(key)?.data?.['json'] ?? '';
      const json = Buffer.from(base64, 'base64').toString();
      if (digestOfText(json) === digest) this.#verified.set(key.name, parseJson(json));
    }
    return this.#verified.get(key.name);
  }
}
