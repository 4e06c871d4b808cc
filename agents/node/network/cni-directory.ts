/**
 * The CNI directory: which of its files configures pods, and the file of the built-in network, to
 * which other programs chain their plugins.
 */

import { mkdir, readdir, rename } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { readTextFile } from '../../../src/lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { exists, ifMissing } from '../../../src/lib/missing-files.ts';
import { removePrivateFile, writePrivateFile } from '../../../src/lib/private-file.ts';
import {
  BUILT_IN_FILE,
  type CniConfig,
  isBuiltIn,
  isBuiltInPlugin,
  parseConfig,
  withCurrentBuiltIn,
} from './cni.ts';

/** `content` is the whole JSON document, with the keys that `config` leaves out. */
type ConfigFile = { readonly config: CniConfig; readonly content: object };

/** No runtime reads a file with this ending. */
const REPLACED_SUFFIX = '.replaced';

/**
 * The first configuration in `directory` by name that is meant for pods, if any. The built-in
 * network's file counts as the last, so that any other network replaces it. Throws config-invalid,
 * with the path, if the configuration is invalid.
 */
export async function readConfig(directory: string): Promise<CniConfig | undefined> {
  return (await readOtherConfig(directory)) ?? (await readBuiltInFile(directory))?.config;
}

/** True if a configuration in `directory`, valid or not, replaces the built-in pod network. */
export function hasOwnCni(directory: string): Promise<boolean> {
  return readOtherConfig(directory).then(
    (config) => config !== undefined && !isBuiltIn(config),
    () => true,
  );
}

/** True if a new pod may pass any plugin other than the built-in one. */
export function hasOtherPlugins(directory: string): Promise<boolean> {
  return readConfig(directory).then(
    (config) => config !== undefined && !config.plugins.every(isBuiltInPlugin),
    () => true,
  );
}

/**
 * Creates the built-in network's file, or updates our plugin in it. Everything that others have
 * added stays. A file that is up to date is not written, since Multus and Istio react to each
 * write. Rejects if the file is invalid or cannot be written.
 */
export async function writeBuiltInFile(directory: string, current: CniConfig): Promise<void> {
  const found = await readBuiltInFile(directory);
  const content = found
    ? { ...found.content, plugins: withCurrentBuiltIn(found.config, current).plugins }
    : current;
  if (isDeepStrictEqual(content, found?.content)) return;
  await mkdir(directory, { recursive: true });
  await writePrivateFile(`${directory}/${BUILT_IN_FILE}`, `${JSON.stringify(content, null, 2)}\n`);
}

/**
 * Takes the built-in network's file out of use, so that Multus and Istio find the network that has
 * replaced it. A file with chained plugins is renamed, because a user may have written them.
 */
export async function withdrawBuiltInFile(directory: string): Promise<void> {
  const found = await readBuiltInFile(directory);
  if (found === undefined || !isBuiltIn(found.config)) return;
  const path = `${directory}/${BUILT_IN_FILE}`;
  if (found.config.plugins.every(isBuiltInPlugin)) await removePrivateFile(path);
  else await rename(path, `${path}${REPLACED_SUFFIX}`);
}

/** Deletes the built-in network's file, also if it is invalid or has chained plugins. Idempotent. */
export async function removeBuiltInFile(directory: string): Promise<void> {
  const path = `${directory}/${BUILT_IN_FILE}`;
  const found = await readBuiltInFile(directory).catch(() => undefined);
  const isForeign = found !== undefined && !isBuiltIn(found.config);
  for (const one of [...(isForeign ? [] : [path]), `${path}${REPLACED_SUFFIX}`]) {
    if (await exists(one)) await removePrivateFile(one);
  }
}

/** Like `readConfig`, but without the built-in network's file. */
async function readOtherConfig(directory: string): Promise<CniConfig | undefined> {
  const names = (await readdir(directory).catch(() => []))
    // Editors' locks (`.#name`) and the side files of macOS (`._name`) would come first.
    .filter((name) => /^[^.].*\.(conflist|conf|json)$/.test(name) && !name.startsWith('nerdctl-'))
    .sort();
  for (const name of names) {
    const reading = readConfigFile(`${directory}/${name}`);
    const isOurName = name === BUILT_IN_FILE;
    // Our file is invalid while another program rewrites it in place. That is no change of network.
    const { config } = (await (isOurName ? reading.catch(() => undefined) : reading)) ?? {};
    if (config === undefined || (isOurName && isBuiltIn(config))) continue;
    const isLoopback = config.plugins.every(({ type }) => type === 'loopback');
    if (!isLoopback && !isOfEngine(config)) return config;
  }
  return undefined;
}

async function readBuiltInFile(directory: string): Promise<ConfigFile | undefined> {
  const path = `${directory}/${BUILT_IN_FILE}`;
  return (await exists(path)) ? readConfigFile(path) : undefined;
}

/** Undefined if the file does not exist. */
async function readConfigFile(path: string): Promise<ConfigFile | undefined> {
  try {
    const text = await readTextFile(path).catch(ifMissing(undefined));
    if (text === undefined) return undefined;
    const content = JSON.parse(text) as object;
    return { config: parseConfig(content), content };
  } catch (cause) {
    throw new SkeinError('config-invalid', `${path} is no CNI configuration: ${messageOf(cause)}`, {
      cause,
    });
  }
}

/**
 * True for a network configuration of Podman, CRI-O or containerd. Like nerdctl, they install their
 * configurations into the CNI directory, with the same subnet on every machine, so pods of two
 * nodes would get the same IP. An engine's default network whose subnet was changed counts as the
 * administrator's configuration.
 */
function isOfEngine({ name, plugins }: CniConfig): boolean {
  const hasStockSubnet = /"10\.8[58]\.0\.0\/16"/.test(JSON.stringify(plugins));
  return (
    (/^(podman|crio|containerd-net)$/.test(name) && hasStockSubnet) ||
    plugins.some(({ bridge }) => /^(cni-podman|nerdctl)\d+$/.test(String(bridge)))
  );
}
