/** Which of Docker's OCI runtimes can make a mount read-only with its submounts. Pure. */

import type { DockerInfo } from './containerd-store.ts';

/** Docker 25 and newer list each runtime's `features` document under this key. */
const FEATURES = 'org.opencontainers.runtime-spec.features';

/** The names of the runtimes that support it, plus '' if the default runtime is among them. */
export function recursiveReadOnlyRuntimes(info: DockerInfo): string[] {
  const [major = 0, minor = 0] = (info.KernelVersion ?? '').match(/\d+/g)?.map(Number) ?? [];
  // mount_setattr(2) came with Linux 5.12.
  if (major < 5 || (major === 5 && minor < 12)) return [];
  const names = Object.entries(info.Runtimes ?? {})
    .filter(([, { status }]) => hasMountOption(status?.[FEATURES] ?? '{}', 'rro'))
    .map(([name]) => name);
  return names.includes(info.DefaultRuntime ?? '') ? ['', ...names] : names;
}

function hasMountOption(features: string, option: string): boolean {
  const { mountOptions } = JSON.parse(features) as { mountOptions?: readonly string[] };
  return mountOptions?.includes(option) ?? false;
}
