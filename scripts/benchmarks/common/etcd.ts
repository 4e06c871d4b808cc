/** etcd as a peer: its program, its version and its flags. */

import { runCommand } from '../../../src/lib/linux/command.ts';
import { findPeer } from './peer-program.ts';

/** Returns the path of an etcd server. Downloads Debian's package if there is none. */
export const findEtcd = (): Promise<string> => findPeer('etcd');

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
