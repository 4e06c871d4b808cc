/** The names of HAProxy's files, relative to the daemon's directory, and names made from content. */

import { hash } from 'node:crypto';

/** Contents by file name. */
export type Files = ReadonlyMap<string, string | Uint8Array>;

export const CONFIG_FILE = 'haproxy.cfg';
/** The `Layout`, for the next process of Skein. */
export const LAYOUT_FILE = 'layout.json';
/** Exact names and `*.` patterns. */
export const NAMES_MAP = 'names.map';
/** Patterns that match the end of a name, the longest first. */
export const SUFFIXES_MAP = 'suffixes.map';
export const ROUTES_MAP = 'routes.map';
export const FALLBACK_CERTIFICATE = 'self-signed.pem';
/** A crt-list that serves no client: new certificates are tried on it. */
export const TRIAL_LIST = 'trial.list';
export const ADMIN_SOCKET = 'admin.sock';
export const MASTER_SOCKET = 'master.sock';

export const CERTIFICATES = 'certificates/';
export const AUTHORITIES = 'authorities/';
export const REVOCATIONS = 'revocations/';
export const CRT_LISTS = 'lists/';
export const SCRIPTS = 'scripts/';
/** The chroot of HAProxy's workers, which can read nothing outside it. */
export const JAIL = 'jail/';
export const RULES = `${JAIL}rules/`;

/** The account that Debian's package creates. */
export const WORKER_USER = 'haproxy';

/** The crt-list of a listener, by its port, or that of a `VerifyingSocket`. */
export const crtListOf = (name: number | string): string => `${CRT_LISTS}${name}.list`;

/** The file of a bundle of CAs. */
export const authoritiesFileOf = (pem: string): string => `${AUTHORITIES}${digest(pem)}.pem`;

/** The file of the client certificate, with its key, that the proxy presents to backends. */
export const clientCertificateFileOf = (pem: string): string =>
  `${CERTIFICATES}client-${digest(pem)}.pem`;

/**
 * A hash of 128 bits in hexadecimal: long enough that no tenant can craft content that gets the
 * same name as another tenant's.
 */
export const digest = (content: string | Uint8Array): string =>
  hash('sha256', content, 'hex').slice(0, 32);

/** The bytes of a text as HAProxy's converter `hex` writes them. */
export const hex = (text: string): string => Buffer.from(text).toString('hex').toUpperCase();

/** For users' text in the values of maps. */
export const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** The content of a text file; empty if there is none. */
export function textOf(files: Files, name: string): string {
  const content = files.get(name) ?? '';
  return typeof content === 'string' ? content : Buffer.from(content).toString();
}

/** The lines of a text file, without empty ones. */
export const linesOf = (files: Files, name: string): string[] =>
  textOf(files, name).split('\n').filter(Boolean);

/** The text of a file of lines. */
export const joinLines = (lines: readonly string[]): string =>
  lines.length === 0 ? '' : `${lines.join('\n')}\n`;
