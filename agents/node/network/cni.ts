/**
 * CNI configurations. They come from the CNI directory when an administrator put one there, else from us: `ptp` with
 * `host-local`. With ptp every packet between pods passes the node's own stack, so that service translation and
 * later policies see it without the bridge-netfilter module.
 */

import { readdir } from 'node:fs/promises';
import { readTextFile } from '../../../src/lib/decode-text.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { familyOf } from '../../../src/lib/ip.ts';

export type CniPlugin = { readonly type: string; readonly [key: string]: unknown };
export type CniConfig = {
  readonly cniVersion: string;
  readonly name: string;
  readonly plugins: readonly CniPlugin[];
};

/** The version of CNI that the built-in configuration has. */
export const BUILT_IN_VERSION = '1.0.0';
const DEFAULT_ROUTES = { IPv4: '0.0.0.0/0', IPv6: '::/0' } as const;

/** The built-in configuration: an IP from each podCIDR, and default routes through the node. */
export function defaultConfig(
  podCidrs: readonly string[],
  mtu: number,
  stateDir: string,
): CniConfig {
  return {
    cniVersion: BUILT_IN_VERSION,
    name: 'skein',
    plugins: [
      {
        type: 'ptp',
        mtu,
        ipMasq: false,
        ipam: {
          type: 'host-local',
          dataDir: `${stateDir}/ipam`,
          ranges: podCidrs.map((subnet) => [{ subnet }]),
          routes: podCidrs.map((cidr) => ({ dst: DEFAULT_ROUTES[familyOf(cidr)] })),
        },
      },
    ],
  };
}

/** True if host-local assigns IPv6 addresses from `ranges`, as in the built-in configuration. */
export function assignsIpv6({ plugins }: CniConfig): boolean {
  return plugins.some((plugin) => {
    const { ranges } = (plugin['ipam'] ?? {}) as { readonly ranges?: unknown };
    return (
      Array.isArray(ranges) && ranges.flat().some((one) => familyOf(`${one?.subnet}`) === 'IPv6')
    );
  });
}

/**
 * The first configuration in `directory` by name that is meant for pods, if any. Throws
 * config-invalid, with the path, if it is invalid.
 */
export async function readConfig(directory: string): Promise<CniConfig | undefined> {
  const names = (await readdir(directory).catch(() => []))
    // Editors' locks (`.#name`) and the side files of macOS (`._name`) would come first.
    .filter((name) => /^[^.].*\.(conflist|conf|json)$/.test(name))
    .sort();
  for (const name of names) {
    if (name.startsWith('nerdctl-')) continue;
    const config = await readConfigFile(`${directory}/${name}`);
    const isLoopback = config.plugins.every(({ type }) => type === 'loopback');
    if (!isLoopback && !isOfEngine(config)) return config;
  }
  return undefined;
}

async function readConfigFile(path: string): Promise<CniConfig> {
  try {
    return parseConfig(JSON.parse(await readTextFile(path)));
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

/**
 * Parses a plugin list, or a single plugin as a list of one. Throws an Error that names the missing
 * field.
 */
export function parseConfig(value: unknown): CniConfig {
  const { name, cniVersion, plugins, type } = (value ?? {}) as Record<string, unknown>;
  if (typeof name !== 'string' || name === '') throw new Error('it has no "name"');
  if (typeof cniVersion !== 'string' || cniVersion === '')
    throw new Error('it has no "cniVersion"');
  const list: unknown = plugins ?? (type === undefined ? undefined : [value]);
  if (!Array.isArray(list) || list.length === 0)
    throw new Error('it has neither "plugins" nor "type"');
  for (const plugin of list as Record<string, unknown>[]) {
    if (typeof plugin?.['type'] !== 'string') throw new Error('a plugin has no "type"');
    // The type must be a file name in the plugin directories, not a path.
    if (!/^[\w.-]+$/.test(plugin['type'])) throw new Error(`"${plugin['type']}" names no plugin`);
  }
  return { name, cniVersion, plugins: list as CniPlugin[] };
}

/** True if a configuration in `directory`, valid or not, replaces the built-in pod network. */
export function hasOwnCni(directory: string): Promise<boolean> {
  return readConfig(directory).then(Boolean, () => true);
}
