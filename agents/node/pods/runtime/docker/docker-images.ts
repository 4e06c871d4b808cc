/** The ImageStore on Docker's API. */

import { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { abortError } from '../../../../../src/lib/async.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import type {
  BlobFiles,
  ExportedFiles,
  ImageContent,
  ImageStore,
  StoredImage,
} from '../../images/store.ts';
import {
  ContainerdStore,
  type DockerInfo,
  dockerInfo,
  usesContainerdStore,
} from './containerd-store.ts';
import { dockerAt } from './docker-client.ts';
import {
  errorOfLine,
  notUnpackedIn,
  runtimeError,
  type StreamLine,
  statusCodeOf,
} from './docker-errors.ts';
import { createDockerRuntime, type DockerRuntime } from './docker-runtime.ts';

/** The images of the Docker daemon at a socket. Default /var/run/docker.sock. */
export function createDockerImages(
  socketPath = '/var/run/docker.sock',
  runtime: DockerRuntime = createDockerRuntime({ socketPath }),
): ImageStore {
  return new DockerImages(socketPath, runtime);
}

/** One line of the response to a load. */
type LoadLine = StreamLine & { readonly stream?: string };

type Inspection = Omit<Docker.ImageInspectInfo, 'Manifests'> & {
  readonly Metadata?: { readonly LastTagTime?: string };
  readonly Manifests?: readonly {
    readonly ImageData?: { readonly Size?: { Unpacked?: number } };
  }[];
};

/** GET /info runs several programs, and the store changes only when the daemon restarts. */
const INFO_CACHE_MS = 10_000;

/** Longer responses are truncated. */
const ANSWER_CHARS_MAX = 4 * 1024 * 1024;

/** Docker adds these to every container, in place of the image's own. */
const ADDED_FILES = [
  '.dockerenv',
  'dev',
  'proc',
  'sys',
  'etc/hostname',
  'etc/hosts',
  'etc/mtab',
  'etc/resolv.conf',
];

/** The two empty blocks that end a tar archive. */
const TAR_END = Buffer.alloc(1024);

class DockerImages implements ImageStore {
  readonly #docker: Docker;
  readonly #runtime: DockerRuntime;
  readonly #containerd = new ContainerdStore();
  #cached: { readonly info: DockerInfo; readonly untilMs: number } | undefined;

  constructor(socketPath: string, runtime: DockerRuntime) {
    this.#docker = dockerAt(socketPath);
    this.#runtime = runtime;
  }

  async list(signal: AbortSignal): Promise<readonly StoredImage[]> {
    const found = await call('listing images', signal, () =>
      this.#docker.listImages({ abortSignal: signal }),
    );
    const images: StoredImage[] = [];
    for (const image of found) images.push(await this.#stored(image, signal));
    return images;
  }

  async find(name: string, signal: AbortSignal): Promise<ImageContent | undefined> {
    const info = (await this.#inspect(name, signal)) ?? (await this.#inspectByConfig(name, signal));
    if (info === undefined) return undefined;
    const unpacked = (info.Manifests ?? []).map(({ ImageData }) => ImageData?.Size?.Unpacked ?? 0);
    return {
      ...(await this.#stored(info, signal)),
      // The containerd store's `Size` is that of the compressed layers.
      sizeBytes: Math.max(info.Size, ...unpacked),
      layers: info.RootFS?.Layers ?? [],
      architecture: info.Architecture,
      // Docker writes the year 1 for an image that was never tagged.
      taggedMs: Math.max(0, Date.parse(info.Metadata?.LastTagTime ?? '') || 0),
    };
  }

  async blobFiles(signal: AbortSignal): Promise<BlobFiles | undefined> {
    const daemon = await this.#info(signal);
    if (!usesContainerdStore(daemon)) return undefined;
    const ids = (await this.list(signal)).map(({ id }) => id);
    // Without the store's directory only transfers to peers fail; `skein doctor` says why.
    const content = await this.#containerd.content(daemon, signal).catch(() => undefined);
    return content?.candidatesOf(ids) ?? new Map();
  }

  async hasRegistry({ id, digests }: StoredImage, signal: AbortSignal): Promise<boolean> {
    const daemon = await this.#info(signal);
    if (!usesContainerdStore(daemon)) return digests.length > 0;
    return this.#containerd.hasRegistry(daemon, id, signal).catch(() => true);
  }

  rename(name: string, tags: readonly string[], signal: AbortSignal): Promise<void> {
    return call(`tagging image ${name}`, signal, async () => {
      const image = this.#docker.getImage(name);
      for (const text of tags) {
        const colon = text.lastIndexOf(':');
        const [repo, tag] = [text.slice(0, colon), text.slice(colon + 1)];
        await image.tag({ repo, tag, abortSignal: signal });
      }
      if (!name.startsWith('sha256:')) await image.remove({ abortSignal: signal });
    });
  }

  async save(id: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const what = `saving image ${id}`;
    // Not the library's own call, which takes no signal.
    const stream = await call(what, signal, () =>
      this.#stream({ path: `/images/${id}/get`, method: 'GET', abortSignal: signal }),
    );
    return wholeArchive(stream, signal);
  }

  /** Exports a container that never starts, in which Docker has applied the layers. */
  async exportFiles(
    image: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<ExportedFiles> {
    const namespaces = { network: 'private', ipc: 'private', pid: 'private' } as const;
    const spec = { name: exportName(image), image, labels, command: ['none'], workingDir: '/' };
    const id = await this.#runtime.createContainer({ ...spec, ...namespaces }, signal);
    const stream = await call('exporting the files of an image', signal, () =>
      this.#stream({ path: `/containers/${id}/export`, method: 'GET', abortSignal: signal }),
    );
    return { archive: wholeArchive(stream, signal), excluded: ADDED_FILES };
  }

  endExport(image: string, signal: AbortSignal): Promise<void> {
    return this.#runtime.remove(exportName(image), signal);
  }

  async load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): Promise<readonly string[]> {
    const body = Readable.from(archive, { objectMode: false });
    let failure: unknown;
    body.on('error', (error) => {
      failure = error;
    });
    return call('loading images', signal, async () => {
      try {
        const request = this.#stream({
          path: '/images/load?',
          method: 'POST',
          file: body,
          options: { quiet: true },
          abortSignal: signal,
        });
        return await this.#loadedNames(
          await textOf(await Promise.race([request, failureOf(body)])),
          signal,
        );
      } catch (error) {
        // If reading the archive failed, report that error: it caused the request's failure.
        throw failure ?? error;
      } finally {
        body.destroy();
      }
    });
  }

  async inUse(signal: AbortSignal): Promise<ReadonlySet<string>> {
    const containers = await call('listing containers', signal, () =>
      this.#docker.listContainers({ all: true, abortSignal: signal }),
    );
    return new Set(containers.map(({ ImageID }) => ImageID));
  }

  async remove(id: string, signal: AbortSignal): Promise<'removed' | 'in-use'> {
    if ((await this.inUse(signal)).has(id)) return 'in-use';
    const image = await this.#inspect(id, signal);
    // Remove the names one by one, never by force. If a container was created from the image
    // meanwhile, Docker then refuses to remove the last name.
    for (const name of [...named(image?.RepoTags), ...named(image?.RepoDigests), id]) {
      const refused = await call(`removing image ${name}`, signal, () =>
        this.#docker
          .getImage(name)
          .remove({ abortSignal: signal })
          .then(
            () => false,
            (error: unknown) => {
              const status = statusCodeOf(error);
              if (status === 404 || status === 409) return status === 409;
              throw error;
            },
          ),
      );
      if (refused) return 'in-use';
    }
    return 'removed';
  }

  async #info(signal: AbortSignal): Promise<DockerInfo> {
    if (this.#cached === undefined || systemClock.monotonicMs() >= this.#cached.untilMs) {
      const info = await call('reading the runtime', signal, () =>
        dockerInfo(this.#docker, signal),
      );
      this.#cached = { info, untilMs: systemClock.monotonicMs() + INFO_CACHE_MS };
    }
    return this.#cached.info;
  }

  #inspect(name: string, signal: AbortSignal): Promise<Inspection | undefined> {
    return call(`inspecting image ${name}`, signal, () =>
      this.#docker
        .getImage(name)
        .inspect({ manifests: true })
        .then((info) => info as Inspection)
        .catch((error: unknown) => {
          if (statusCodeOf(error) === 404) return undefined;
          throw error;
        }),
    );
  }

  async #inspectByConfig(name: string, signal: AbortSignal): Promise<Inspection | undefined> {
    if (!name.startsWith('sha256:')) return undefined;
    const image = (await this.list(signal)).find(({ configId }) => configId === name);
    return image && this.#inspect(image.id, signal);
  }

  async #stored(
    { Id, RepoTags, RepoDigests, Size }: Docker.ImageInfo | Inspection,
    signal: AbortSignal,
  ): Promise<StoredImage> {
    const daemon = await this.#info(signal);
    // Ignore errors. Without the manifest only transfers to peers fail; `skein doctor` says why.
    const manifest = usesContainerdStore(daemon)
      ? await this.#containerd
          .content(daemon, signal)
          .then((content) => content.manifestOf(Id))
          .catch(() => undefined)
      : undefined;
    return {
      id: Id,
      configId: manifest?.config?.digest ?? Id,
      // The containerd store lists a name that was pulled by digest as a tag too.
      tags: named(RepoTags).filter((tag) => !tag.includes('@')),
      digests: named(RepoDigests),
      sizeBytes: Size,
    };
  }

  /** The names in the response to a load. Rejects with runtime-failed and the error it reports. */
  async #loadedNames(text: string, signal: AbortSignal): Promise<readonly string[]> {
    const names: string[] = [];
    let failure: string | undefined;
    for (const json of text.split('\n')) {
      if (json.trim() === '') continue;
      const { stream = '', ...line } = JSON.parse(json) as LoadLine;
      const damaged = notUnpackedIn(stream);
      if (damaged !== undefined) await this.#docker.getImage(damaged).remove();
      failure ??= damaged === undefined ? errorOfLine(line) : stream.trim();
      const name = /^Loaded image(?: ID)?: (\S+)/.exec(stream)?.[1];
      if (name !== undefined) names.push(name);
    }
    for (const name of names) {
      if (!(await this.#inspect(name, signal))) failure ??= `Docker reported ${name}, but lacks it`;
    }
    if (failure === undefined) return names;
    throw new SkeinError('runtime-failed', `the archive cannot be loaded: ${failure}`);
  }

  #stream(request: object): Promise<Readable> {
    const statusCodes = { 200: true, 404: 'no such image', 500: 'server error' };
    return new Promise((resolve, reject) => {
      this.#docker.modem.dial(
        { ...request, isStream: true, statusCodes } as never,
        (error: unknown, stream: unknown) => (error ? reject(error) : resolve(stream as Readable)),
      );
    });
  }
}

const exportName = (image: string): string => `skein_export_${image.replace(/\W/g, '-')}`;

/** Docker shows an image without a name as `<none>:<none>`. */
function named(names: readonly string[] | null | undefined): readonly string[] {
  return (names ?? []).filter((name) => !name.startsWith('<none>'));
}

/**
 * Yields the stream, and throws if it lacks tar's end marker. Docker sends the HTTP status before
 * an export can fail, and tar would silently accept the truncated archive.
 */
async function* wholeArchive(stream: Readable, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const onAbort = () => stream.destroy(abortError(signal));
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    if (signal.aborted) onAbort();
    let tail = Buffer.alloc(0);
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      tail = Buffer.concat([tail, chunk.subarray(-TAR_END.length)]).subarray(-TAR_END.length);
      yield chunk;
    }
    if (!tail.equals(TAR_END)) {
      const text = 'Docker ended the archive early; journalctl -u docker on the node says why';
      throw new SkeinError('runtime-failed', text);
    }
  } finally {
    signal.removeEventListener('abort', onAbort);
    stream.destroy();
  }
}

/** Rejects when the body of a request cannot be read to its end: the request itself would wait for ever. */
function failureOf(body: Readable): Promise<never> {
  return new Promise((_, reject) => void body.once('error', reject));
}

async function textOf(stream: Readable): Promise<string> {
  let text = '';
  for await (const chunk of stream) {
    if (text.length < ANSWER_CHARS_MAX) text += String(chunk);
  }
  return text;
}

async function call<T>(what: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> {
  try {
    signal.throwIfAborted();
    return await work();
  } catch (error) {
    if (signal.aborted) throw abortError(signal);
    throw runtimeError(what, error);
  }
}
