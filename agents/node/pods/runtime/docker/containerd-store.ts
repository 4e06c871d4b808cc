/**
 * Facts about Docker's containerd image store that Docker's API omits: its directory, an image's
 * configuration and layers, and whether a registry supplied an image. Only reads.
 */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type Docker from 'dockerode';
import { ARCHITECTURE } from '../../../../../src/lib/architecture.ts';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { layersOf } from '../../images/archive.ts';

/** The fields of GET /info that Skein uses. */
export type DockerInfo = {
  readonly Name?: string;
  readonly ServerVersion?: string;
  readonly KernelVersion?: string;
  readonly DockerRootDir?: string;
  readonly CgroupDriver?: string;
  readonly Driver?: string;
  readonly DriverStatus?: readonly (readonly string[])[] | null;
  readonly SecurityOptions?: readonly string[] | null;
  readonly LiveRestoreEnabled?: boolean;
  readonly DefaultRuntime?: string;
  /** Docker masks the user name and the password. */
  readonly HttpsProxy?: string;
  readonly NoProxy?: string;
  readonly RegistryConfig?: { readonly Mirrors?: readonly string[] | null };
  readonly Runtimes?: Readonly<
    Record<string, { readonly path?: string; readonly status?: Readonly<Record<string, string>> }>
  >;
  /** Since Docker 27. */
  readonly Containerd?: {
    readonly Address?: string;
    readonly Namespaces?: { readonly Containers?: string };
  };
};

type Descriptor = {
  readonly digest: string;
  readonly platform?: { readonly os?: string; readonly architecture?: string };
};

/** An OCI index or manifest. */
type Manifest = {
  readonly manifests?: readonly Descriptor[];
  readonly config?: Descriptor;
  readonly layers?: readonly Descriptor[];
};

/** The sockets of a containerd that dockerd has started itself, and of the system's containerd. */
const MANAGED_SOCKET = '/run/docker/containerd/containerd.sock';
const SYSTEM_SOCKET = '/run/containerd/containerd.sock';
const CTR_DEADLINE_MS = 10_000;

/** GET /info. Rejects with dockerode's errors. */
export function dockerInfo(docker: Docker, signal: AbortSignal): Promise<DockerInfo> {
  // The library takes options here; its types do not say so.
  const client = docker as unknown as { info(options: object): Promise<DockerInfo> };
  return client.info({ abortSignal: signal });
}

/** False for the classic store, with a graph driver such as overlay2. */
export function usesContainerdStore({ DriverStatus }: DockerInfo): boolean {
  return (DriverStatus ?? []).some(([, value]) => value === 'io.containerd.snapshotter.v1');
}

/**
 * Queries containerd with `ctr`, which every containerd package includes. A gRPC client would cost
 * memory on each node.
 */
export class ContainerdStore {
  #content: string | undefined;

  /** containerd's root directory, often outside Docker's. Rejects if `ctr` fails. */
  async root(info: DockerInfo, signal: AbortSignal): Promise<string> {
    return dirname(await this.#contentDirectory(info, signal));
  }

  /** The manifest of Docker's image id for this machine's platform, if it is present. */
  async manifestOf(
    info: DockerInfo,
    id: string,
    signal: AbortSignal,
  ): Promise<Manifest | undefined> {
    // An index lists all platforms; only those that were pulled are present.
    const path = await this.#fileOf(info, id, signal);
    if (path === undefined) return undefined;
    const manifest = JSON.parse(await readFile(path, 'utf8')) as Manifest;
    for (const { digest } of manifest.manifests?.filter(runsHere) ?? []) {
      const found = await this.manifestOf(info, digest, signal);
      if (found !== undefined) return found;
    }
    return manifest.config && manifest;
  }

  /** The files of an image's configuration and layers, by the digest of their uncompressed content. */
  async filesOf(
    info: DockerInfo,
    id: string,
    signal: AbortSignal,
  ): Promise<ReadonlyMap<string, string>> {
    const { config, layers = [] } = (await this.manifestOf(info, id, signal)) ?? {};
    const configPath = config && (await this.#fileOf(info, config.digest, signal));
    if (!config || !configPath) return new Map();
    const files = new Map([[config.digest, configPath]]);
    for (const [at, layer] of layersOf(await readFile(configPath)).entries()) {
      const path = await this.#fileOf(info, layers[at]?.digest ?? '', signal);
      if (path !== undefined) files.set(layer, path);
    }
    return files;
  }

  /** True if the image was pulled or pushed. Rejects if `ctr` fails. */
  async hasRegistry(info: DockerInfo, id: string, signal: AbortSignal): Promise<boolean> {
    const table = await ctr(info, ['content', 'ls', `digest==${id}`], signal);
    if (!table.includes(id)) throw new SkeinError('runtime-failed', `containerd lacks ${id}`);
    return table.includes('containerd.io/distribution.source.');
  }

  async #fileOf(
    info: DockerInfo,
    digest: string,
    signal: AbortSignal,
  ): Promise<string | undefined> {
    if (!/^sha256:[0-9a-f]{64}$/.test(digest)) return undefined;
    const path = join(await this.#contentDirectory(info, signal), 'blobs', ...digest.split(':'));
    return existsSync(path) ? path : undefined;
  }

  async #contentDirectory(info: DockerInfo, signal: AbortSignal): Promise<string> {
    if (this.#content !== undefined && existsSync(this.#content)) return this.#content;
    const plugin = 'type==io.containerd.content.v1';
    const text = await ctr(info, ['plugins', 'ls', '--detailed', plugin], signal);
    this.#content = /^\s*root\s+(\/.*?)\s*$/m.exec(text)?.[1];
    if (this.#content !== undefined) return this.#content;
    throw new SkeinError('runtime-failed', 'ctr names no directory of the content store');
  }
}

function runsHere({ platform }: Descriptor): boolean {
  return !platform || (platform.os === 'linux' && platform.architecture === ARCHITECTURE);
}

function ctr(
  { Containerd }: DockerInfo,
  args: readonly string[],
  signal: AbortSignal,
): Promise<string> {
  const address =
    Containerd?.Address ?? (existsSync(MANAGED_SOCKET) ? MANAGED_SOCKET : SYSTEM_SOCKET);
  const namespace = Containerd?.Namespaces?.Containers ?? 'moby';
  const flags = [`--address=${address}`, `--namespace=${namespace}`, '--connect-timeout=2s'];
  return runCommand('ctr', [...flags, ...args], { deadlineMs: CTR_DEADLINE_MS, signal });
}
