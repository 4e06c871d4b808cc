/**
 * An in-memory image store for tests and the simulator. Its archives are real, so another fake or
 * Docker can import them.
 */

import { createHash } from 'node:crypto';
import { pipeline } from 'node:stream/promises';
import { extract, pack } from 'tar-stream';
import { taggedName } from '../../../../agents/node/pods/images/names.ts';
import type {
  ImageContent,
  ImageStore,
  StoredImage,
} from '../../../../agents/node/pods/images/store.ts';
import { abortError } from '../../../../src/lib/async.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';

type Held = ImageContent & { readonly config: Buffer };

export type NewImage = Partial<StoredImage> & {
  /** Default: this machine's. */
  readonly architecture?: string;
  /** Content of the layers, the lowest first. Default one that holds the name. */
  readonly contents?: readonly (string | Uint8Array)[];
};

type Manifest = readonly {
  readonly Config: string;
  readonly RepoTags: readonly string[] | null;
  readonly Layers: readonly string[];
}[];

const PLATFORM = { os: 'linux', architecture: process.arch === 'arm64' ? 'arm64' : 'amd64' };

export class MemoryImages implements ImageStore {
  readonly #images = new Map<string, Held>();
  readonly #layers = new Map<string, Buffer>();
  /** Ids of images that containers were made from. */
  readonly used = new Set<string>();
  /** The number of exports by image id. */
  readonly saves = new Map<string, number>();

  /** Adds an image and returns its id. */
  add(
    name: string,
    { contents = [name], architecture = PLATFORM.architecture, ...more }: NewImage = {},
  ): string {
    const layers = contents.map((content) => this.#keep(Buffer.from(content)));
    const rootfs = { type: 'layers', diff_ids: layers };
    const config = Buffer.from(JSON.stringify({ ...PLATFORM, architecture, config: {}, rootfs }));
    return this.#add(config, layers, { tags: [name], ...more });
  }

  async list(signal: AbortSignal): Promise<readonly StoredImage[]> {
    check(signal);
    return [...this.#images.values()];
  }

  async find(name: string, signal: AbortSignal): Promise<ImageContent | undefined> {
    check(signal);
    const known = this.#images.get(name);
    const all = [...this.#images.values()];
    const wanted = taggedName(name);
    return known ?? all.find(({ tags, digests }) => [...tags, ...digests].includes(wanted));
  }

  async save(id: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    check(signal);
    const image = this.#images.get(id);
    if (image === undefined) throw new SkeinError('runtime-failed', `no such image: ${id}`);
    this.saves.set(id, (this.saves.get(id) ?? 0) + 1);
    const archive = pack();
    const paths = image.layers.map((layer) => `${hexOf(layer)}/layer.tar`);
    const config = `${hexOf(id)}.json`;
    const manifest: Manifest = [{ Config: config, RepoTags: null, Layers: paths }];
    archive.entry({ name: config }, image.config);
    for (const layer of new Set(image.layers)) {
      archive.entry({ name: `${hexOf(layer)}/layer.tar` }, this.#layers.get(layer) ?? '');
    }
    archive.entry({ name: 'manifest.json' }, JSON.stringify(manifest));
    archive.finalize();
    return archive as AsyncIterable<Uint8Array>;
  }

  async load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<readonly string[]> {
    check(signal);
    const files = await filesOf(archive);
    const manifest = JSON.parse(String(files.get('manifest.json') ?? '[]')) as Manifest;
    return manifest.flatMap(({ Config, RepoTags, Layers }) => {
      const config = files.get(Config) ?? Buffer.alloc(0);
      const { rootfs } = JSON.parse(String(config)) as { rootfs: { diff_ids: string[] } };
      for (const [at, layer] of rootfs.diff_ids.entries()) {
        const content = files.get(Layers[at] ?? '') ?? this.#layers.get(layer);
        if (content === undefined || this.#keep(content) !== layer) {
          throw new SkeinError('runtime-failed', `invalid diffID for layer ${at}`);
        }
      }
      const id = this.#add(config, rootfs.diff_ids, { tags: RepoTags ?? [] });
      return RepoTags ?? [id];
    });
  }

  async blobFiles(): Promise<undefined> {
    return undefined;
  }

  async hasRegistry({ digests }: StoredImage): Promise<boolean> {
    return digests.length > 0;
  }

  async rename(name: string, tags: readonly string[], signal: AbortSignal): Promise<void> {
    const image = this.#images.get((await this.find(name, signal))?.id ?? '');
    if (image === undefined) throw new SkeinError('runtime-failed', `no such image: ${name}`);
    this.#images.set(image.id, { ...image, tags: image.tags.filter((tag) => tag !== name) });
    this.#add(image.config, image.layers, { tags });
  }

  async exportFiles(id: string): Promise<never> {
    throw new SkeinError('runtime-failed', `${id} has no files`);
  }

  async endExport(): Promise<void> {}

  async inUse(signal: AbortSignal): Promise<ReadonlySet<string>> {
    check(signal);
    return new Set(this.used);
  }

  async remove(id: string, signal: AbortSignal): Promise<'removed' | 'in-use'> {
    check(signal);
    if (this.used.has(id)) return 'in-use';
    this.#images.delete(id);
    return 'removed';
  }

  /** A tag moves to the image that got it last. */
  #add(config: Buffer, layers: readonly string[], more: Partial<StoredImage>): string {
    const id = digestOf(config);
    const { tags = [], digests = [] } = more;
    for (const [other, image] of this.#images) {
      const left = image.tags.filter((tag) => !tags.includes(tag));
      this.#images.set(other, { ...image, tags: left });
    }
    const sizeBytes = layers.reduce(
      (sum, layer) => sum + (this.#layers.get(layer)?.length ?? 0),
      0,
    );
    const known = this.#images.get(id);
    this.#images.set(id, {
      id,
      configId: id,
      config,
      layers,
      taggedMs: 0,
      architecture: JSON.parse(String(config)).architecture,
      sizeBytes: more.sizeBytes ?? sizeBytes,
      tags: [...(known?.tags ?? []), ...tags],
      digests: [...(known?.digests ?? []), ...digests],
    });
    return id;
  }

  #keep(content: Buffer): string {
    const digest = digestOf(content);
    this.#layers.set(digest, content);
    return digest;
  }
}

async function filesOf(archive: AsyncIterable<Uint8Array>): Promise<Map<string, Buffer>> {
  const entries = extract();
  const files = new Map<string, Buffer>();
  const reading = (async () => {
    for await (const entry of entries) {
      const chunks: Uint8Array[] = [];
      for await (const chunk of entry) chunks.push(chunk as Uint8Array);
      files.set(entry.header.name, Buffer.concat(chunks));
    }
  })();
  await Promise.all([pipeline(archive, entries), reading]);
  return files;
}

function check(signal: AbortSignal): void {
  if (signal.aborted) throw abortError(signal);
}

const digestOf = (bytes: Uint8Array): string =>
  `sha256:${createHash('sha256').update(bytes).digest('hex')}`;

const hexOf = (digest: string): string => digest.slice(digest.indexOf(':') + 1);
