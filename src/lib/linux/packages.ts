/** Names packages as this machine's distribution does, for remedies. Callers use Debian's names. */

import { readFileSync } from 'node:fs';

/** `rhel` includes its rebuilds. `debian` stands for Ubuntu too, and for any unknown system. */
export type Distribution = 'debian' | 'fedora' | 'rhel';

/** The names that differ on Fedora and RHEL. */
const RPM_NAMES: Readonly<Record<string, string>> = {
  'busybox-static': 'busybox',
  dash: 'bash',
  'docker.io': 'moby-engine',
  git: 'git-core',
  gpg: 'gnupg2',
  iproute2: 'iproute',
  'nfs-common': 'nfs-utils',
  'openssh-client': 'openssh-clients',
  'qemu-utils': 'qemu-img',
  'systemd-timesyncd': 'chrony',
};

/** The names that differ between Fedora and RHEL. */
const RHEL_NAMES: Readonly<Record<string, string>> = {
  containerd: 'containerd.io',
  'docker.io': 'docker-ce',
};

/** What RHEL's own repositories lack, by the name of the rpm. */
const RHEL_SOURCES: Readonly<Record<string, string>> = {
  busybox: 'EPEL',
  restic: 'EPEL',
  'containerd.io': "Docker's repository",
  'docker-ce': "Docker's repository",
};

/** Parses os-release(5). Pure. */
export function distributionOf(osRelease: string): Distribution {
  const names = [...osRelease.matchAll(/^ID(?:_LIKE)?=["']?([^"'\n]*)/gm)].flatMap(
    ([, words = '']) => words.split(' '),
  );
  if (names.some((name) => ['rhel', 'centos', 'ol'].includes(name))) return 'rhel';
  return names.includes('fedora') ? 'fedora' : 'debian';
}

function ownDistribution(): Distribution {
  try {
    return distributionOf(readFileSync('/etc/os-release', 'utf8'));
  } catch {
    return 'debian';
  }
}

/**
 * The name of Debian's package `name` on `system`. A remark in parentheses after the name is kept
 * only for Debian.
 */
export function packageName(name: string, system: Distribution = ownDistribution()): string {
  if (system === 'debian') return name;
  const [bare = name] = name.split(' (');
  return (system === 'rhel' ? RHEL_NAMES[bare] : undefined) ?? RPM_NAMES[bare] ?? bare;
}

/** The command that installs these packages of Debian, or their counterparts on `system`. */
export function installCommand(
  packages: readonly string[],
  system: Distribution = ownDistribution(),
): string {
  const names = [...new Set(packages.map((name) => packageName(name, system)))];
  if (system === 'debian') return `apt-get install ${names.join(' ')}`;
  const sources = names
    .filter((name) => system === 'rhel' && name in RHEL_SOURCES)
    .map((name) => `${name} is in ${RHEL_SOURCES[name]}`);
  return `dnf install ${names.join(' ')}${sources.length > 0 ? ` (${sources.join(', ')})` : ''}`;
}
