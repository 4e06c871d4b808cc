/**
 * The limit of open files for a pod's containers. Docker 29 gives them 1,024, which a pod cannot
 * change, and many servers do not raise by themselves.
 */

import { readFile } from 'node:fs/promises';
import type Docker from 'dockerode';

/** The limit that containers got from earlier versions of Docker and containerd. */
const OPEN_FILES = 1_048_576;
const CAP_SYS_RESOURCE = 1n << 24n;
/** The uid_map of the initial user namespace. Only there can CAP_SYS_RESOURCE raise limits. */
const ALL_USERS = /^\s*0\s+0\s+4294967295\s*$/;

/** The fields of a sandbox's inspection that `openFilesLimit` needs. */
export type InspectedSandbox = {
  readonly State: { readonly Pid: number };
  readonly HostConfig: { readonly Ulimits?: readonly Docker.Ulimit[] | null | undefined };
};

/**
 * The `nofile` ulimit for the containers of a sandbox. It is derived from the limits of the
 * sandbox's shim, since the containers' shims have the same. Returns undefined, so that Docker's
 * default applies, if the shim cannot be read, or if the daemon has `nofile` in `default-ulimits`
 * (which the sandbox's inspection shows). `proc`: default /proc.
 */
export async function openFilesLimit(
  { State, HostConfig }: InspectedSandbox,
  proc = '/proc',
): Promise<Docker.Ulimit | undefined> {
  if (HostConfig.Ulimits?.some(({ Name }) => Name === 'nofile')) return undefined;
  const read = (path: string) => readFile(`${proc}/${path}`, 'utf8').catch(() => '');
  const shim = /^PPid:\s*(\d+)/m.exec(await read(`${State.Pid}/status`))?.[1];
  if (shim === undefined) return undefined;
  const [limits, status, users, kernelMax] = await Promise.all([
    read(`${shim}/limits`),
    read(`${shim}/status`),
    read(`${shim}/uid_map`),
    read('sys/fs/nr_open'),
  ]);
  const inherited = Number(/^Max open files\s+\d+\s+(\d+)/m.exec(limits)?.[1]);
  if (Number.isNaN(inherited)) return undefined;
  const capabilities = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)/m.exec(status)?.[1] ?? 0}`);
  const mayRaise = (capabilities & CAP_SYS_RESOURCE) !== 0n && ALL_USERS.test(users);
  const wanted = mayRaise ? Math.max(inherited, OPEN_FILES) : inherited;
  const hard = Math.min(wanted, Number(kernelMax) || inherited);
  return { Name: 'nofile', Soft: Math.min(hard, OPEN_FILES), Hard: hard };
}
