/** etcd: the one of the search path, or else Debian testing's, unpacked so that no service starts. */

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { messageOf } from '../../../src/lib/errors.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { withProxies } from '../../lib/download-proxies.ts';

const UNPACK = new URL('../../lib/unpack-debian.sh', import.meta.url).pathname;
const FOLDER = '/var/cache/skein-test/etcd';

/** Returns the path of an etcd server. Downloads Debian's package if there is none. */
export async function findEtcd(): Promise<string> {
  const installed = await runCommand('sh', ['-c', 'command -v etcd']).catch(() => '');
  if (installed.trim() !== '') return installed.trim();
  try {
    await promisify(execFile)(UNPACK, [FOLDER, 'etcd'], { env: withProxies(process.env) });
  } catch (error) {
    throw new Error(`there is no etcd, so put one on the PATH: ${messageOf(error)}`);
  }
  return `${FOLDER}/bin/etcd`;
}

/** Returns a version such as `3.5.30`. */
export async function etcdVersion(program: string): Promise<string> {
  const text = await runCommand(program, ['--version']);
  return /etcd Version: (\S+)/.exec(text)?.[1] ?? 'of an unknown version';
}

/** A member of an etcd cluster. Clients talk to it in plain text, and members over TLS. */
export type EtcdMember = {
  readonly name: string;
  readonly directory: string;
  /** `address:port` for clients. */
  readonly client: string;
  /** `address:port` for the other members. */
  readonly peer: string;
};

/** Returns the flags that make an etcd the `member` of the cluster of `members`. Pure. */
export function etcdFlags(member: EtcdMember, members: readonly EtcdMember[]): string[] {
  const cluster = members.map(({ name, peer }) => `${name}=https://${peer}`);
  return [
    `--name=${member.name}`,
    `--data-dir=${member.directory}`,
    `--listen-client-urls=http://${member.client}`,
    `--advertise-client-urls=http://${member.client}`,
    `--listen-peer-urls=https://${member.peer}`,
    `--initial-advertise-peer-urls=https://${member.peer}`,
    `--initial-cluster=${cluster.join(',')}`,
    '--peer-auto-tls',
    '--logger=zap',
    '--log-level=error',
  ];
}
