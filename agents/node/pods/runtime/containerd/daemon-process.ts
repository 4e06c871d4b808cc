/** Reads the settings that containerd has in its process, and reports through no call. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import {
  type ProxySettings,
  proxySettingsIn,
} from '../../../../../src/lib/outbound/proxy-settings.ts';
import { DEFAULT_REGISTRY } from '../../../../../src/resources/core/pod/image-name.ts';
import type { Cri } from './cri.ts';
import { daemonPid } from './daemon-pid.ts';

/** The registry settings in CRI's status. Only containerd 1.7 reports them. */
export type RegistrySettings = {
  readonly configPath?: string;
  readonly mirrors?: Readonly<Record<string, unknown>> | null;
};

const DEFAULT_HOSTS_DIRECTORY = '/etc/containerd/certs.d';

/** The proxy variables in containerd's environment; undefined if that cannot be read. */
export async function daemonProxy(
  cri: Cri,
  signal: AbortSignal,
): Promise<ProxySettings | undefined> {
  try {
    const pid = await daemonPid(cri, signal);
    if (pid === undefined) return undefined;
    const text = await readFile(`/proc/${pid}/environ`, 'utf8');
    const variables = text.split('\0').map((entry) => entry.split(/=(.*)/s, 2));
    return proxySettingsIn(Object.fromEntries(variables));
  } catch {
    return undefined;
  }
}

/** True if containerd has hosts of its own for the default registry. */
export function hasMirrors(
  { configPath, mirrors }: RegistrySettings = { configPath: DEFAULT_HOSTS_DIRECTORY },
): boolean {
  if (!configPath) return [DEFAULT_REGISTRY, '*'].some((host) => mirrors?.[host] !== undefined);
  return configPath
    .split(':')
    .some((root) =>
      [DEFAULT_REGISTRY, '_default'].some((host) => existsSync(`${root}/${host}/hosts.toml`)),
    );
}
