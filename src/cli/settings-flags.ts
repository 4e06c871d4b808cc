/**
 * The settings of a node on the command line: each is a flag, an environment variable or a key of
 * the configuration file.
 */

import { stat } from 'node:fs/promises';
import { type Command, Option } from 'commander';
import {
  dropContradictingEntries,
  nameAsGiven,
  replacedEntries,
  resolveConfig,
  settingOf,
} from '../settings/config.ts';
import type { ConfigFile } from '../settings/config-file.ts';
import { DEFAULT_CONFIG_FILE, findConfigFile } from '../settings/find-config-file.ts';
import { resolveProxy } from '../settings/proxy-settings.ts';
import { DOCKER_ENDPOINT } from '../settings/runtime-settings.ts';
import {
  definitionOf,
  flagOf,
  type NodeConfig,
  SETTING_KEYS,
  type SettingKey,
  variableOf,
} from '../settings/settings.ts';

export type SettingFlags = Partial<Record<SettingKey, string>> & { readonly config?: string };

export type LoadedConfig = ReturnType<typeof resolveConfig> & {
  /** One warning for each setting that is not applied as written. */
  readonly warnings: readonly string[];
};

const append =
  (separator: string) =>
  (value: string, earlier: string | undefined): string =>
    earlier === undefined ? value : `${earlier}${separator}${value}`;

/** Adds a flag per setting to a command, and --config. */
export function withSettings(command: Command): Command {
  command.option(
    '--config <file>',
    `YAML file of settings [SKEIN_CONFIG] (default: ${DEFAULT_CONFIG_FILE} if it exists)`,
  );
  for (const key of SETTING_KEYS) {
    const { describe, shownDefault, alias, isRepeatable, separator = ',' } = definitionOf(key);
    const about = `${describe} [${variableOf(key)}] (default: ${shownDefault})`;
    const option = new Option(`${alias ? `--${alias}, ` : ''}${flagOf(key)} <value>`, about);
    // Commander would take `--no-proxy` for the negation of a switch `--proxy`.
    option.negate = false;
    command.addOption(isRepeatable ? option.argParser(append(separator)) : option);
  }
  return command.addHelpText(
    'after',
    '\nA flag wins over its variable, and the variable over the file. The key for --data-dir is dataDir or data-dir.',
  );
}

/** Resolves the configuration from flags, environment and file. Throws config-invalid. */
export async function loadConfig(flags: SettingFlags): Promise<LoadedConfig> {
  const { config, ...settings } = flags;
  const file = await findConfigFile(config);
  const written = { flags: settings, environment: process.env, ...(file && { file }) };
  const nodeName = await settledName(settingOf('dataDir', written));
  const sources = dropContradictingEntries({
    ...written,
    ...(nodeName && { settled: { nodeName } }),
  });
  const resolved = resolveConfig(sources);
  const warnings = [...(sources.file?.warnings ?? []), ...replacedEntries(sources)];
  warnings.push(...resolveProxy(resolved.config, process.env).warnings);
  if (file !== undefined) warnings.push(...(await exposedPassword(file)));
  if (resolved.config.warmUp) {
    warnings.push(`${nameAsGiven('warmUp', sources)} has no effect any more; remove it`);
  }
  if (resolved.config.httpsPort !== 0) {
    const name = nameAsGiven('httpsPort', sources);
    warnings.push(`${name} has an effect only on a witness; a hub takes HTTPS at --fleet-port`);
  }
  const endpointName = nameAsGiven('containerRuntimeEndpoint', sources);
  if (await isLeftFromK3s(endpointName, resolved.config)) {
    warnings.push(
      `${endpointName} has no effect on a node that has used Docker; remove it, or drain the node and write containerRuntimeEndpoint`,
    );
    const given = new Set([...resolved.given].filter((key) => key !== 'containerRuntimeEndpoint'));
    return { config: { ...resolved.config, containerRuntimeEndpoint: '' }, given, warnings };
  }
  return { ...resolved, warnings };
}

/**
 * True if the file's key `container-runtime-endpoint` would move the node from Docker to containerd.
 * Release 0.5.0 ignored that key of k3s, so it may be in the file although nobody wants a change.
 */
async function isLeftFromK3s(name: string | undefined, config: NodeConfig): Promise<boolean> {
  if (!name?.endsWith(': container-runtime-endpoint')) return false;
  if (config.containerRuntimeEndpoint === DOCKER_ENDPOINT) return false;
  const { usedRuntime } = await import('../host/runtime-choice.ts');
  // A damaged record is reported by the node's start.
  const used = await usedRuntime(config.dataDir).catch(() => undefined);
  return used?.endpoint === DOCKER_ENDPOINT;
}

/** A warning if the file has a proxy's password, and every user can read it. */
async function exposedPassword({ path, values }: ConfigFile): Promise<string[]> {
  const hasPassword = [values.httpProxy, values.httpsProxy].some((url) => `${url}`.includes('@'));
  if (!hasPassword || ((await stat(path)).mode & 0o004) === 0) return [];
  return [`every user can read the proxy's password in ${path}; chmod 600 ${path}`];
}

/**
 * Returns the name under which the node joined, since the machine's host name may have changed
 * since. Undefined if the node has not joined, or if its cluster.json cannot be read.
 */
async function settledName(dataDir: string): Promise<string | undefined> {
  const { dataPaths, readNodeFile } = await import('../data-directory/data-dir.ts');
  // Errors in the file are reported by the commands that load all settings.
  const file = await readNodeFile(dataPaths(dataDir).cluster).catch(() => undefined);
  return file?.node;
}
