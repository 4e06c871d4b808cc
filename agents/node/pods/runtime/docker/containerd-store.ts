/**
 * Facts about Docker's containerd image store that Docker's API omits: its directory, an image's
 * configuration and layers, and whether a registry supplied an image. Only reads.
 */

import { existsSync } from 'node:fs';
import { dirname } from 'node:path';
import type Docker from 'dockerode';
import { SkeinError } from '../../../../../src/lib/errors.ts';
import { runCommand } from '../../../../../src/lib/linux/command.ts';
import { ContentFiles, SOURCE_LABEL } from '../content-files.ts';

/** The fields of GET /info that Skein uses. */
export type DockerInfo = {
  readonly Name?: string;
  readonly ServerVersion?: string;
  readonly KernelVersion?: string;
  readonly DockerRootDir?: string;
  readonly CgroupDriver?: string;
  readonly CgroupVersion?: string;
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
  #content: ContentFiles | undefined;

  /** containerd's root directory, often outside Docker's. Rejects if `ctr` fails. */
  async root(info: DockerInfo, signal: AbortSignal): Promise<string> {
    return dirname((await this.content(info, signal)).directory);
  }

  /** True if the image was pulled or pushed. Rejects if `ctr` fails. */
  async hasRegistry(info: DockerInfo, id: string, signal: AbortSignal): Promise<boolean> {
    const table = await ctr(info, ['content', 'ls', `digest==${id}`], signal);
    if (!table.includes(id)) throw new SkeinError('runtime-failed', `containerd lacks ${id}`);
    return table.includes(SOURCE_LABEL);
  }

  /** Docker's image ids are digests in this store. Rejects if `ctr` fails. */
  async content(info: DockerInfo, signal: AbortSignal): Promise<ContentFiles> {
    if (this.#content !== undefined && existsSync(this.#content.directory)) return this.#content;
    const plugin = 'type==io.containerd.content.v1';
    const text = await ctr(info, ['plugins', 'ls', '--detailed', plugin], signal);
    const directory = /^\s*root\s+(\/.*?)\s*$/m.exec(text)?.[1];
    if (directory === undefined) {
      throw new SkeinError('runtime-failed', 'ctr names no directory of the content store');
    }
    this.#content = new ContentFiles(directory);
    return this.#content;
  }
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
