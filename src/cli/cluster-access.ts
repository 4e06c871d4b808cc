/** Chooses how a command reaches the cluster: by this machine's node, or through kubectl. */

import { accessSync, constants, existsSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import { SITE_NAME_PATTERN, sitePath } from '../contracts/site-access.ts';
import { controlSocketPath } from '../control/client.ts';
import { SkeinError } from '../lib/errors.ts';
import type { ApiClient, Query } from './api/client.ts';
import type { KubeconfigFlags } from './api/kubectl.ts';
import { inspectDataDir } from './inspect-data-dir.ts';
import { pasteableKubectl } from './output.ts';

export type { KubeconfigFlags };
export type AccessFlags = KubeconfigFlags & { readonly dataDir: string };

type SiteFlags = KubeconfigFlags & { readonly site?: string };

/** Loaded on demand, since a command that asks the control socket starts no other program. */
const loadKubectl = () => import('./api/kubectl.ts');

/**
 * The deadline of a question that waits for probes. For the overview, the node's own deadline is
 * slightly shorter.
 */
export const PROBING_DEADLINE_MS = 65_000;

/** Adds `--kubeconfig` and `--context` to a command of `localCommand`. */
export function withKubeconfig(command: Command): Command {
  return command
    .addOption(new Option('--kubeconfig <path>', 'ask through kubectl, as the user of this file'))
    .addOption(new Option('--context <name>', 'ask through kubectl, as the user of this context'));
}

/**
 * True if the command should go through kubectl instead of the control socket: either
 * `--kubeconfig` or `--context` is given, or the user has a kubeconfig and this machine has no
 * node. A stopped node still counts as a node, because the kubeconfig may belong to another
 * cluster.
 *
 * With `isOfThisNode`, `~/.kube/config` is ignored, because scripts rely on the command failing
 * when no node runs here. Pass `flags` for a command that has these flags under other names.
 */
export function usesKubeconfig(
  command: Command,
  { isOfThisNode = false, flags = command.opts<AccessFlags>() } = {},
): boolean {
  const { kubeconfig, context, dataDir } = flags;
  const hasDataDir = command.getOptionValueSource('dataDir') === 'cli';
  if (kubeconfig !== undefined || context !== undefined) {
    if (!hasDataDir) return true;
    const problem = '--data-dir names the node of this machine, and a kubeconfig any cluster';
    throw new SkeinError('config-invalid', `${problem}; give only one of them`);
  }
  if (hasDataDir || mayUseSocket(dataDir) || inspectDataDir(dataDir) === 'node') return false;
  if (process.env['KUBECONFIG']) return true;
  return !isOfThisNode && existsSync(join(homedir(), '.kube', 'config'));
}

/**
 * For a command that always needs kubectl: on a replica it runs as that node's administrator.
 * Rejects with config-invalid on a worker, which has no such credentials. The error offers
 * `kubeconfigFlag`, the command's flag for the credentials of a user.
 */
export async function kubectlFlagsOf(
  command: Command,
  flags = command.opts<AccessFlags>(),
  kubeconfigFlag = '--kubeconfig',
): Promise<KubeconfigFlags> {
  if (usesKubeconfig(command, { flags })) return flags;
  const { dataPaths, onlyOnReplicas, readNodeFile } = await import('../data-directory/data-dir.ts');
  const { adminKubeconfig, cluster } = dataPaths(flags.dataDir);
  if (!existsSync(adminKubeconfig)) {
    // If this file is unreadable too, the caller reports the missing kubeconfig.
    const file = await readNodeFile(cluster).catch(() => undefined);
    if (file?.role === 'worker')
      throw new SkeinError('config-invalid', `${onlyOnReplicas(file)}; or give ${kubeconfigFlag}`);
  }
  return { kubeconfig: adminKubeconfig };
}

/** True if this user may open the control socket in the data directory. */
export function mayUseSocket(dataDir: string): boolean {
  try {
    accessSync(controlSocketPath(dataDir), constants.W_OK);
    return true;
  } catch {
    return false;
  }
}

/** Resolves with a client of the cluster that `flags` select. */
export async function apiOf(flags: KubeconfigFlags): Promise<ApiClient> {
  return (await import('./api/connect.ts')).connect(flags);
}

/**
 * Runs kubectl, for requests that need its own logic, such as the short names of kinds. Rejects
 * like `askApi`.
 */
export async function askKubectl(
  call: KubeconfigFlags & { readonly input?: string },
  ...args: string[]
): Promise<string> {
  return (await loadKubectl()).askKubectl(call, ...args);
}

/** Returns `text`; throws config-invalid unless a Site can have that name. */
export function siteName(text: string): string {
  return checkSiteName(text, 'kubectl get sites lists them');
}

function checkSiteName(text: string, remedy: string): string {
  if (new RegExp(SITE_NAME_PATTERN).test(text)) return text;
  const problem = `${JSON.stringify(text)} is not the name of a site`;
  throw new SkeinError('config-invalid', `${problem}; ${pasteableKubectl(remedy)}`);
}

/**
 * Resolves with the JSON at a path below /skein/v1, of the cluster or of its `site`. Rejects with
 * an ApiError if the server refuses, and with peer-unreachable if kubectl gets no answer.
 */
export async function askApi<T>(flags: SiteFlags, path: string, query: Query = {}): Promise<T> {
  return (await apiOf(flags)).get(urlOf(flags.site, path, query));
}

/** As `askApi`, for an answer of any length, which is read as fast as the caller takes it. */
export async function* streamApi(
  flags: SiteFlags,
  path: string,
  query: Query,
): AsyncGenerator<Buffer, void> {
  const { streamPath, UnknownPathError } = await loadKubectl();
  try {
    yield* streamPath(flags, urlOf(flags.site, path, query));
  } catch (cause) {
    if (!(cause instanceof UnknownPathError)) throw cause;
    const server =
      flags.site === undefined ? 'the server of the kubeconfig' : `the site ${flags.site}`;
    const problem = `${server} does not serve /skein/v1/${path}; it needs Skein 0.5.0 or later`;
    throw new SkeinError('remote-failed', problem, { cause });
  }
}

/** As `askApi`, for a POST without a body. */
export async function postToApi<T>(flags: KubeconfigFlags, path: string): Promise<T> {
  return (await apiOf(flags)).create(`/skein/v1/${path}`);
}

/** The namespace of the kubeconfig's context. */
export async function contextNamespace(flags: KubeconfigFlags): Promise<string> {
  const { readContext } = await loadKubectl();
  return (await readContext(flags)).namespace;
}

function urlOf(site: string | undefined, path: string, query: Query): string {
  const url = `/skein/v1/${path}?${new URLSearchParams(query)}`.replace(/\?$/, '');
  if (site === undefined) return url;
  // "at the hub" makes pasteable.ts add the user's `--kubeconfig` and `--context` to the advice.
  // With --site it leaves them out of other kubectl commands, since those flags select the hub.
  return sitePath(checkSiteName(site, 'at the hub, kubectl get sites lists them')) + url;
}
