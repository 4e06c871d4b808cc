/** Reads an image's /etc/passwd and /etc/group through a container that never starts. */

import { dirname, resolve } from 'node:path';
import { pipeline } from 'node:stream/promises';
import type Docker from 'dockerode';
import { extract } from 'tar-stream';
import { KeyedMutex } from '../../../../../src/lib/keyed-mutex.ts';
import type { ContainerRuntime, ImageAccounts } from '../../ports.ts';
import type { ContainerSpec } from './container-spec.ts';
import { statusCodeOf } from './docker-errors.ts';

type Containers = Pick<ContainerRuntime, 'remove'> & {
  createContainer(spec: ContainerSpec, signal: AbortSignal): Promise<string>;
};

const FILE_BYTES_MAX = 256 * 1024;
const LINKS_MAX = 8;
const IMAGES_MAX = 64;
const REMOVE_MS = 30_000;

export class ImageAccountsReader {
  readonly #docker: Docker;
  readonly #containers: Containers;
  /** By image id, oldest first. */
  readonly #known = new Map<string, ImageAccounts>();
  readonly #mutex = new KeyedMutex();

  constructor(docker: Docker, containers: Containers) {
    this.#docker = docker;
    this.#containers = containers;
  }

  /** See `ContainerRuntime.imageAccounts`. */
  async read(
    image: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<ImageAccounts> {
    const unlock = await this.#mutex.take(image, signal);
    try {
      const accounts = this.#known.get(image) ?? (await this.#readAnew(image, labels, signal));
      this.#known.set(image, accounts);
      const [oldest = ''] = this.#known.keys();
      if (this.#known.size > IMAGES_MAX) this.#known.delete(oldest);
      return accounts;
    } finally {
      unlock();
    }
  }

  async #readAnew(
    image: string,
    labels: Readonly<Record<string, string>>,
    signal: AbortSignal,
  ): Promise<ImageAccounts> {
    const name = `skein_accounts_${image.replace(/\W/g, '-')}`;
    const namespaces = { network: 'private', ipc: 'private', pid: 'private' } as const;
    const request = { name, image, labels, ...namespaces, command: ['none'], workingDir: '/' };
    try {
      const id = await this.#containers.createContainer(request, signal);
      const passwd = await this.#textOf(id, '/etc/passwd', signal);
      return { passwd, group: await this.#textOf(id, '/etc/group', signal) };
    } finally {
      // Also after an abort: the container would keep its image from being collected.
      await this.#containers.remove(name, AbortSignal.timeout(REMOVE_MS));
    }
  }

  /** Empty if the container has no such file. Docker resolves every path inside the container. */
  async #textOf(id: string, start: string, signal: AbortSignal): Promise<string> {
    let path = start;
    for (let links = 0; links < LINKS_MAX; links++) {
      const found = await this.#entryAt(id, path, signal);
      if ('text' in found) return found.text;
      path = resolve(dirname(path), found.link);
    }
    throw new Error(`${start} of the image leads through too many symbolic links`);
  }

  async #entryAt(
    id: string,
    path: string,
    signal: AbortSignal,
  ): Promise<{ readonly text: string } | { readonly link: string }> {
    const options = { path, abortSignal: signal };
    const archive = await this.#docker
      .getContainer(id)
      .getArchive(options)
      .catch((error: unknown) => {
        if (statusCodeOf(error) !== 404) throw error;
      });
    if (!archive) return { text: '' };
    const entries = extract();
    // The loop gets the same errors, and leaving it ends the download.
    pipeline(archive, entries, { signal }).catch(() => {});
    for await (const entry of entries) {
      const { type, size = 0, linkname } = entry.header;
      if (type === 'symlink' && linkname) return { link: linkname };
      if (type !== 'file' || size > FILE_BYTES_MAX) break;
      const chunks: Uint8Array[] = [];
      for await (const chunk of entry) chunks.push(chunk as Uint8Array);
      return { text: Buffer.concat(chunks).toString('utf8') };
    }
    throw new Error(`${path} of the image is not a file of at most ${FILE_BYTES_MAX / 1024} KiB`);
  }
}
