/** Reads the files of containerd's content store, which Docker may use too. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ARCHITECTURE } from '../../../../src/lib/architecture.ts';
import { layersOf } from '../images/archive.ts';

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
    const path = this.fileOf(digest);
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
    const configPath = config && this.fileOf(config.digest);
    if (!config || !configPath) return new Map();
    const files = new Map([[config.digest, configPath]]);
    for (const [at, layer] of layersOf(await readFile(configPath)).entries()) {
      const path = this.fileOf(layers[at]?.digest ?? '');
      if (path !== undefined) files.set(layer, path);
    }
    return files;
  }
}

function runsHere({ platform }: Descriptor): boolean {
  return !platform || (platform.os === 'linux' && platform.architecture === ARCHITECTURE);
}
