/**
 * containerd runs the CNI plugins of a sandbox itself, from the directories in its own settings.
 * This module makes sure that it finds the plugins, and that it uses the node's network.
 */

import { mkdir, readdir, readFile, readlink, realpath, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { sleep } from '../../../../../src/lib/async.ts';
import type { Clock } from '../../../../../src/lib/clock.ts';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';
import { jsonOrUndefined } from '../../../../../src/lib/json-or-undefined.ts';
import { installCommand } from '../../../../../src/lib/linux/packages.ts';
import { exists } from '../../../../../src/lib/missing-files.ts';
import type { CniNetwork, CniResult } from '../../../common/pod-attachment.ts';
import type { Cri } from './cri.ts';
import { type CriSettings, type Daemon, readDaemon } from './daemon.ts';

/** containerd's account of the networks that it has loaded. */
type LoadedNetworks = {
  readonly Networks?: readonly {
    readonly IFName?: string;
    readonly Config?: {
      readonly Name?: string;
      readonly Plugins?: readonly { readonly Source?: string }[];
    };
  }[];
};

const POD_INTERFACE = 'eth0';
/** Where the CNI library of containerd stores the result of each ADD. */
const RESULTS = '/var/lib/cni/results';
/** containerd watches the directory, and reloads within milliseconds unless the machine is busy. */
const RELOAD_POLLS_MAX = 100;
const RELOAD_POLL_MS = 50;

export class CriNetwork {
  readonly #cri: Cri;
  readonly #clock: Clock;
  #checked: CniNetwork | undefined;
  /** The name of the latest network. Unlike `#checked`, it outlasts a failed sandbox. */
  #name: string | undefined;

  constructor(cri: Cri, clock: Clock) {
    this.#cri = cri;
    this.#clock = clock;
  }

  /** See `ContainerRuntime.useNetwork`. Asks containerd only if the network has changed. */
  async use(network: CniNetwork, signal: AbortSignal): Promise<void> {
    if (isDeepStrictEqual(network, this.#checked)) return;
    let daemon = await readDaemon(this.#cri, signal);
    await requireConfDir(daemon.settings, network);
    await linkPlugins(daemon.settings, network);
    for (let poll = 0; ; poll++) {
      const problem = loadProblem(daemon, network);
      if (problem === undefined) break;
      if (poll === RELOAD_POLLS_MAX) throw new SkeinError('network-failed', problem);
      await sleep(RELOAD_POLL_MS, this.#clock, signal);
      daemon = await readDaemon(this.#cri, signal);
    }
    this.#checked = network;
    this.#name = network.name;
  }

  /** Makes the next `use` check again: containerd's settings or files may have changed. */
  doubt(): void {
    this.#checked = undefined;
  }

  /**
   * The result of containerd's ADD. It is read from the file, since CRI reports neither the prefix
   * lengths nor the order of the links. Undefined if the sandbox is not on the network of `use`.
   */
  async resultOf(sandboxId: string): Promise<CniResult | undefined> {
    if (this.#name === undefined) return undefined;
    const path = join(RESULTS, `${this.#name}-${sandboxId}-${POD_INTERFACE}`);
    const cached = jsonOrUndefined(await readFile(path, 'utf8').catch(() => ''));
    return (cached as { readonly result?: CniResult } | undefined)?.result;
  }
}

/**
 * Removes the sandbox's stored results that are not JSON, and returns true if there were any. The
 * CNI library does not sync these files, so a power cut can leave them empty. containerd then fails
 * every DEL of the sandbox, although a DEL works without the file.
 */
export async function removeDamagedResults(sandboxId: string): Promise<boolean> {
  let hasRemoved = false;
  for (const name of await readdir(RESULTS)) {
    if (!name.includes(`-${sandboxId}-`)) continue;
    const path = join(RESULTS, name);
    if (jsonOrUndefined(await readFile(path, 'utf8')) !== undefined) continue;
    await rm(path, { force: true });
    hasRemoved = true;
  }
  return hasRemoved;
}

/** The directories in which containerd looks for plugins. */
export function pluginDirectories({ cni = {} }: CriSettings): readonly string[] {
  return cni.binDir ? [cni.binDir] : (cni.binDirs ?? []);
}

/** Removes the links that `use` has made to plugins in `binDirs`. Idempotent. */
export async function unlinkPlugins(
  settings: CriSettings,
  binDirs: readonly string[],
): Promise<void> {
  const [directory] = pluginDirectories(settings);
  if (directory === undefined) return;
  for (const name of await readdir(directory).catch(() => [])) {
    const target = await readlink(join(directory, name)).catch(() => undefined);
    if (binDirs.some((one) => target === linkTarget(one, name))) await rm(join(directory, name));
  }
}

/** The `/./` marks a link as Skein's, so that an administrator's link to the same plugin stays. */
const linkTarget = (directory: string, type: string): string => `${directory}/./${type}`;

async function requireConfDir({ cni }: CriSettings, { confDir }: CniNetwork): Promise<void> {
  const own = cni?.confDir ?? '';
  const real = (path: string) => realpath(path).catch(() => path);
  if ((await real(own)) === (await real(confDir))) return;
  throw new SkeinError(
    'config-invalid',
    `containerd reads CNI configurations from ${own}, but the pod network is in ${confDir}: set --cni-conf-dir=${own}, or change conf_dir in containerd's config.toml`,
  );
}

/** Links each plugin that containerd lacks, and the node has, into containerd's first directory. */
async function linkPlugins(settings: CriSettings, { plugins, binDirs }: CniNetwork): Promise<void> {
  const directories = pluginDirectories(settings);
  const [first] = directories;
  if (first === undefined) return;
  const types = plugins.flatMap(({ type, ipam }) => [type, (ipam as { type?: unknown })?.type]);
  if (!settings.cni?.useInternalLoopback) types.push('loopback');
  for (const type of new Set(types)) {
    if (typeof type !== 'string' || !/^\w[\w.-]*$/.test(type)) continue;
    if (await directoryWith(type, directories)) continue;
    const source = await directoryWith(type, binDirs);
    const lack = `containerd looks for the CNI plugin "${type}" in ${directories.join(', ')}`;
    if (source === undefined) {
      const remedy = installCommand(['containernetworking-plugins']);
      throw new SkeinError('prerequisite-missing', `${lack}; install it with: ${remedy}`);
    }
    try {
      await mkdir(first, { recursive: true });
      // A link whose plugin has moved counts as missing.
      await rm(join(first, type), { force: true });
      await symlink(linkTarget(source, type), join(first, type));
    } catch (cause) {
      // Another sandbox may have made the link meanwhile.
      if (await directoryWith(type, directories)) continue;
      const text = `${lack}, where it cannot be linked (${messageOf(cause)}): set bin_dir = "${source}" in containerd's config.toml`;
      throw new SkeinError('prerequisite-missing', text, { cause });
    }
  }
}

async function directoryWith(
  type: string,
  directories: readonly string[],
): Promise<string | undefined> {
  for (const directory of directories) if (await exists(join(directory, type))) return directory;
  return undefined;
}

/** The network that containerd gives to new sandboxes; undefined if it has loaded none. Pure. */
export function loadedNetwork({ status }: Pick<Daemon, 'status'>) {
  const { Networks } = (jsonOrUndefined(status.info['cniconfig'] ?? '') ?? {}) as LoadedNetworks;
  return Networks?.find(({ IFName }) => IFName === POD_INTERFACE)?.Config;
}

/** Why containerd would not give a new sandbox this network; undefined if it would. Pure. */
export function loadProblem(
  { status }: Pick<Daemon, 'status'>,
  { name, plugins, confDir }: CniNetwork,
): string | undefined {
  const loaded = loadedNetwork({ status });
  if (loaded === undefined) {
    return `containerd has loaded no network from ${confDir}: ${status.info['lastCNILoadStatus']}`;
  }
  if (loaded.Name !== name) {
    return `containerd uses the network "${loaded.Name}" instead of "${name}", because its file comes first in ${confDir}: remove that file, or rename it so that it sorts last`;
  }
  // The node changes only these fields, when its podCIDRs or its MTU change.
  const settingsOf = (plugin: unknown) => {
    const { type, mtu, ipam } = (plugin ?? {}) as Readonly<Record<string, unknown>>;
    return { type, mtu, ipam };
  };
  const sources = (loaded.Plugins ?? []).map(({ Source = '' }) => jsonOrUndefined(Source));
  return isDeepStrictEqual(sources.map(settingsOf), plugins.map(settingsOf))
    ? undefined
    : `containerd has an outdated configuration of the network "${name}": make ${confDir} writable, and restart containerd`;
}
