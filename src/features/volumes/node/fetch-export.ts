/** Reads from the receiver of another copy, over a connection of its own and without privileges. */

import { type CommandOptions, runCommand } from '../../../lib/linux/command.ts';
import { AS_USER } from './run-files.ts';
import type { Peer } from './steps.ts';

export type Fetch = Pick<CommandOptions, 'signal' | 'deadlineMs'> & {
  /** The session's run directory, which has the key of the link. */
  readonly directory: string;
  readonly exportName: string;
  /** In bytes. */
  readonly range: { readonly offset: number; readonly size: number };
};

/** Fills the file `target`, which must belong to USER and have the size of the range. */
export async function fetchExport(
  { link, receiver }: Peer,
  target: string,
  { directory, exportName, range, ...options }: Fetch,
): Promise<void> {
  const server = { type: 'inet', host: receiver.address, port: String(receiver.port) };
  const file = { driver: 'nbd', server, export: exportName, 'tls-creds': 'key' };
  const source = `json:${JSON.stringify({ driver: 'raw', ...range, file })}`;
  const key = `tls-creds-psk,id=key,endpoint=client,dir=${directory}/link-${link}`;
  const command = ['qemu-img', 'convert', '-n', '-O', 'raw', '--object', key, source, target];
  await runCommand('setpriv', [...AS_USER, ...command], options);
}
