/** Commands of HAProxy's run-time interface, each with the answers that mean success. */

import { invariant } from '../../../../src/lib/invariant.ts';
import { BUFFER_BYTES } from './config.ts';

export type Command = {
  readonly line: string;
  /** Lines, none of them empty. */
  readonly payload?: string;
  /** Default: an empty answer. */
  readonly expect?: RegExp;
};

/** The largest payload of a command: HAProxy's buffer, less room for the command's own line. */
export const PAYLOAD_BYTES_MAX = BUFFER_BYTES - 2048;

/** Replaces the content of a map in one step. `@next` stands for the prepared version. */
export function replaceMap(name: string, text: string): Command[] {
  const commands: Command[] = [{ line: `prepare map ${name}`, expect: /^New version created/ }];
  for (let start = 0; start < text.length; ) {
    const end = text.lastIndexOf('\n', start + PAYLOAD_BYTES_MAX) + 1;
    invariant(end > start, 'a line of a map fits a command', { name, start });
    commands.push({ line: `add map @next ${name}`, payload: text.slice(start, end) });
    start = end;
  }
  return [...commands, { line: `commit map @next ${name}` }];
}

/** Loads a certificate with its key, or CAs, under the name of a file; or replaces them. */
export function loadPem(kind: 'cert' | 'ca-file', name: string, pem: string): Command[] {
  const payload = `${pem.trim().replace(/\s*\n/g, '\n')}\n`;
  return [
    { line: `new ssl ${kind} ${name}`, expect: /^New |already exists/ },
    { line: `set ssl ${kind} ${name}`, payload, expect: /^transaction (created|updated)/i },
    { line: `commit ssl ${kind} ${name}`, expect: /Success!/ },
  ];
}

/** `entry` is the name of a loaded certificate, followed by its filters. */
export function addToCrtList(list: string, entry: string): Command {
  return { line: `add ssl crt-list ${list}`, payload: `${entry}\n`, expect: /Success!/ };
}

/** Takes a certificate from its list, and from memory. */
export function dropCertificate(list: string, name: string): Command[] {
  return [
    { line: `del ssl crt-list ${list} ${name}`, expect: /deleted in crtlist/ },
    { line: `del ssl cert ${name}`, expect: /deleted!/ },
  ];
}

/** `server` is `<backend>/<name>`. One that is still draining returns to service. */
export function addServer(server: string, settings: string): Command[] {
  return [
    { line: `add server ${server} ${settings}`, expect: /New server registered|Already exists/ },
    { line: `enable health ${server}` },
    { line: `enable server ${server}` },
  ];
}

/** The server gets no new request, not even by affinity, and finishes those that it has. */
export function drainServer(server: string): Command {
  return { line: `disable server ${server}` };
}

/** HAProxy refuses to delete a server that still has a connection, so any answer is accepted. */
export function deleteServer(server: string): Command {
  return { line: `del server ${server}`, expect: /^/ };
}
