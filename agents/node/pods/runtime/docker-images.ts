/** The ImageStore on Docker's API. */

import { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { abortError } from '../../../../src/lib/async.ts';
import { dockerAt } from '../../../../src/lib/docker-client.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import type { ImageContent, ImageStore, StoredImage } from '../images/store.ts';
import { runtimeError, statusCodeOf } from './docker-errors.ts';

/** The images of the Docker daemon at a socket. Default /var/run/docker.sock. */
export function createDockerImages(socketPath = '/var/run/docker.sock'): ImageStore {
  return new DockerImages(dockerAt(socketPath));
}

/** One line of the response to a load. */
type LoadLine = { readonly stream?: string; readonly error?: string };

/** Longer responses are truncated. */
const ANSWER_CHARS_MAX = 4 * 1024 * 1024;

class DockerImages implements ImageStore {
  readonly #docker: Docker;

  constructor(docker: Docker) {
    this.#docker = docker;
  }

  async list(signal: AbortSignal): Promise<readonly StoredImage[]> {
    const found = await call('listing images', signal, () =>
      this.#docker.listImages({ abortSignal: signal }),
    );
    return found.map(({ Id, RepoTags, RepoDigests, Size }) => ({
      id: Id,
      tags: named(RepoTags),
      digests: named(RepoDigests),
      sizeBytes: Size,
    }));
  }

  async find(name: string, signal: AbortSignal): Promise<ImageContent | undefined> {
    const info = await call(`inspecting image ${name}`, signal, () =>
      this.#docker
        .getImage(name)
        .inspect()
        .catch((error: unknown) => {
          if (statusCodeOf(error) === 404) return undefined;
          throw error;
        }),
    );
    if (info === undefined) return undefined;
    const { Metadata } = info as { Metadata?: { LastTagTime?: string } };
    return {
      id: info.Id,
      tags: named(info.RepoTags),
      digests: named(info.RepoDigests),
      sizeBytes: info.Size,
      layers: info.RootFS?.Layers ?? [],
      // Docker writes the year 1 for never.
      taggedMs: Math.max(0, Date.parse(Metadata?.LastTagTime ?? '') || 0),
    };
  }

  async save(id: string, signal: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const what = `saving image ${id}`;
    // Not the library's own call, which takes no signal.
    const stream = await call(what, signal, () =>
      this.#stream({ path: `/images/${id}/get`, method: 'GET', abortSignal: signal }),
    );
    return endingWith(stream, signal);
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
        return parseLoadedNames(await textOf(await Promise.race([request, failureOf(body)])));
      } catch (error) {
        // The archive's error is the cause of the request's.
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
    const image = (await this.list(signal)).find((candidate) => candidate.id === id);
    // Name by name, never by force: Docker itself then refuses the last one if a container was made meanwhile.
    for (const name of [...(image?.tags ?? []), ...(image?.digests ?? []), id]) {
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

/** Docker shows an image without a name as `<none>:<none>`. */
function named(names: readonly string[] | null | undefined): readonly string[] {
  return (names ?? []).filter((name) => !name.startsWith('<none>'));
}

async function* endingWith(stream: Readable, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const onAbort = () => stream.destroy(abortError(signal));
  signal.addEventListener('abort', onAbort, { once: true });
  try {
    if (signal.aborted) onAbort();
    for await (const chunk of stream) yield chunk as Uint8Array;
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

/** The names in the response to a load. Throws runtime-failed with the error it reports. */
function parseLoadedNames(text: string): readonly string[] {
  const names: string[] = [];
  for (const line of text.split('\n')) {
    if (line.trim() === '') continue;
    const { stream = '', error } = JSON.parse(line) as LoadLine;
    if (error) throw new SkeinError('runtime-failed', `the archive cannot be loaded: ${error}`);
    const name = /^Loaded image(?: ID)?: (\S+)/.exec(stream)?.[1];
    if (name !== undefined) names.push(name);
  }
  return names;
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
