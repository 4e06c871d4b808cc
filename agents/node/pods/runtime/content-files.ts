/** Reads the files of containerd's content store, which Docker may use too. */

import { existsSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { appendTo } from '../../../../src/lib/append-to.ts';
import { ARCHITECTURE } from '../../../../src/lib/architecture.ts';
import { CONFIG_BYTES_MAX, layersOf } from '../images/archive.ts';
import type { BlobFiles } from '../images/store.ts';

export type Descriptor = {
  readonly mediaType: string;
  readonly digest: string;
  readonly size: number;
  readonly platform?: { readonly os?: string; readonly architecture?: string };
};

/** An OCI index or manifest. */
export type Manifest = {
  readonly manifests?: readonly Descriptor[];
  readonly config?: Descriptor;
  readonly layers?: readonly Descriptor[];
};

/** The start of the label that containerd gives to content that it has pulled or pushed. */
export const SOURCE_LABEL = 'containerd.io/distribution.source.';

/** The size of manifest that OCI asks registries to accept. */
export const MANIFEST_BYTES_MAX = 4 * 1024 * 1024;

/** A manifest or configuration above its limit counts as absent: parsing it would hold the event loop. */
export class ContentFiles {
  readonly directory: string;

  constructor(directory: string) {
    this.directory = directory;
  }

  /** The path of a blob, if it is present. */
  fileOf(digest: string): string | undefined {
    if (!/^sha256:[0-9a-f]{64}$/.test(digest)) return undefined;
    const path = join(this.directory, 'blobs', ...digest.split(':'));
    return existsSync(path) ? path : undefined;
  }

  /** The manifest with this digest, or this machine's manifest in the index with this digest. */
  async manifestOf(digest: string): Promise<Manifest | undefined> {
    // An index lists all platforms; only those that were pulled are present.
    const path = await this.#fileUpTo(digest, MANIFEST_BYTES_MAX);
    if (path === undefined) return undefined;
    const manifest = JSON.parse(await readFile(path, 'utf8')) as Manifest;
    for (const listed of manifest.manifests?.filter(runsHere) ?? []) {
      const found = await this.manifestOf(listed.digest);
      if (found !== undefined) return found;
    }
    return manifest.config && manifest;
  }

  /** The files of an image's configuration and layers, by the digest of their uncompressed content. */
  async filesOf(digest: string): Promise<ReadonlyMap<string, string>> {
    const { config, layers = [] } = (await this.manifestOf(digest)) ?? {};
    const configPath = config && (await this.#fileUpTo(config.digest, CONFIG_BYTES_MAX));
    if (!config || !configPath) return new Map();
    const files = new Map([[config.digest, configPath]]);
    for (const [at, layer] of layersOf(await readFile(configPath)).entries()) {
      const path = this.fileOf(layers[at]?.digest ?? '');
      if (path !== undefined) files.set(layer, path);
    }
    return files;
  }

  /** The files of several images, in the images' order. See `ImageStore.blobFiles`. */
  async candidatesOf(digests: Iterable<string>): Promise<BlobFiles> {
    const candidates = new Map<string, string[]>();
    for (const image of new Set(digests)) {
      // An image may be removed meanwhile, or be an artifact without layers.
      for (const [digest, path] of await this.filesOf(image).catch(() => []))
        if (!candidates.get(digest)?.includes(path)) appendTo(candidates, digest, path);
    }
    return candidates;
  }

  async #fileUpTo(digest: string, bytesMax: number): Promise<string | undefined> {
    const path = this.fileOf(digest);
    return path !== undefined && (await stat(path)).size <= bytesMax ? path : undefined;
  }
}

function runsHere({ platform }: Descriptor): boolean {
  return !platform || (platform.os === 'linux' && platform.architecture === ARCHITECTURE);
}
