/**
 * CNI configurations. The built-in one is `ptp` with `host-local`. With ptp every packet between
 * pods passes the node's own stack, so that service translation and policies see it without the
 * bridge-netfilter module. Pure.
 */

import { basename } from 'node:path';
import { familyOf } from '../../../src/lib/ip.ts';
import { isRecord } from '../../../src/lib/is-record.ts';

export type CniPlugin = { readonly type: string; readonly [key: string]: unknown };
export type CniConfig = {
  readonly cniVersion: string;
  readonly name: string;
  readonly plugins: readonly CniPlugin[];
};

/** The version of CNI that the built-in configuration has. */
export const BUILT_IN_VERSION = '1.0.0';
/**
 * Multus and Istio take the first file by name. This name sorts after those of Cilium, Calico and
 * Flannel, and before those of Podman and CRI-O.
 */
export const BUILT_IN_FILE = '10-skein.conflist';
const BUILT_IN_NAME = 'skein';
/** The key that marks our plugin, also in the copies that Multus and Istio make. `ptp` ignores it. */
const BUILT_IN_MARK = 'skein.io/built-in';
const DEFAULT_ROUTES = { IPv4: '0.0.0.0/0', IPv6: '::/0' } as const;

/** The built-in configuration: an IP from each podCIDR, and default routes through the node. */
export function defaultConfig(
  podCidrs: readonly string[],
  mtu: number,
  stateDir: string,
): CniConfig {
  return {
    cniVersion: BUILT_IN_VERSION,
    name: BUILT_IN_NAME,
    plugins: [
      {
        type: 'ptp',
        [BUILT_IN_MARK]: true,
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

/** True for the plugin of `defaultConfig`. */
export const isBuiltInPlugin = (plugin: CniPlugin): boolean => plugin[BUILT_IN_MARK] === true;

/**
 * True if pods get their first interface from the built-in plugin: directly, or through Multus.
 * Multus either holds a copy of the default network in `delegates`, or names that network or its
 * file in `clusterNetwork`.
 */
export function isBuiltIn({ plugins }: CniConfig): boolean {
  return plugins.some((plugin) => {
    const { clusterNetwork } = plugin;
    if (typeof clusterNetwork === 'string' && clusterNetwork !== '')
      return clusterNetwork === BUILT_IN_NAME || basename(clusterNetwork) === BUILT_IN_FILE;
    return isBuiltInPlugin(plugin) || (delegateOf(plugin)?.plugins.some(isBuiltInPlugin) ?? false);
  });
}

/**
 * Returns `config` with the values of `current`, a `defaultConfig`, in each copy of the built-in
 * plugin. Multus does not renew its copy when the node's podCIDRs or MTU change.
 */
export function withCurrentBuiltIn(config: CniConfig, current: CniConfig): CniConfig {
  const plugins = config.plugins.map((plugin): CniPlugin => {
    if (isBuiltInPlugin(plugin)) return { ...plugin, ...current.plugins[0] };
    const delegate = delegateOf(plugin);
    if (delegate === undefined) return plugin;
    const further = (plugin['delegates'] as readonly unknown[]).slice(1);
    return { ...plugin, delegates: [withCurrentBuiltIn(delegate, current), ...further] };
  });
  return { ...config, plugins };
}

/** The default network that a Multus plugin holds, if it is a plugin list. */
function delegateOf({ delegates }: CniPlugin): CniConfig | undefined {
  const first: unknown = Array.isArray(delegates) ? delegates[0] : undefined;
  const plugins = isRecord(first) ? first['plugins'] : undefined;
  return Array.isArray(plugins) && plugins.every(isRecord) ? (first as CniConfig) : undefined;
}

/** True if host-local assigns IPv6 addresses from `ranges`, as in the built-in configuration. */
export function assignsIpv6({ plugins }: CniConfig): boolean {
  return plugins.some((plugin) => {
    const delegate = delegateOf(plugin);
    if (delegate !== undefined) return assignsIpv6(delegate);
    const { ranges } = (plugin['ipam'] ?? {}) as { readonly ranges?: unknown };
    return (
      Array.isArray(ranges) && ranges.flat().some((one) => familyOf(`${one?.subnet}`) === 'IPv6')
    );
  });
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
