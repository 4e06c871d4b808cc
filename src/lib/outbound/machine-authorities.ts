/**
 * The CAs that the machine trusts, from the places where Go's crypto/x509 looks for them. Unlike a
 * Go program, a node notices when the files change, so a new company CA needs no restart.
 */

import { readdir, readFile, readlink, stat } from 'node:fs/promises';
import { join } from 'node:path';
// Not by name: the bundle would read `rootCertificates` at once, and Node then keeps them all.
import tls from 'node:tls';

/** The bundles of Debian, Fedora, openSUSE, OpenELEC, RHEL and Alpine. The first one found counts. */
const BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
/** All files of these folders count. */
const FOLDERS = ['/etc/ssl/certs', '/etc/pki/tls/certs'];
const FILE_BYTES_MAX = 16 * 1024 * 1024;

let latest: { readonly stamp: string; readonly pem: Promise<string> } | undefined;

/**
 * Resolves with the machine's CAs as one PEM text, and with the same text while no bundle and no
 * folder's list of files has changed. SSL_CERT_FILE replaces the bundle, SSL_CERT_DIR replaces the
 * folders, and NODE_EXTRA_CA_CERTS adds a file. A machine without any CA gets those of Node.js,
 * because Skein's package only recommends ca-certificates.
 */
export async function machineAuthorities(): Promise<string> {
  const { SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS } = process.env;
  const bundles = SSL_CERT_FILE ? [SSL_CERT_FILE] : BUNDLES;
  const folders = SSL_CERT_DIR ? SSL_CERT_DIR.split(':') : FOLDERS;
  const extras = NODE_EXTRA_CA_CERTS ? [NODE_EXTRA_CA_CERTS] : [];
  const stamp = (await Promise.all([...bundles, ...folders, ...extras].map(stampOf))).join();
  if (latest?.stamp !== stamp) {
    const pem = readAuthorities(bundles, folders, extras);
    latest = { stamp, pem };
    pem.catch(() => {
      latest = undefined;
    });
  }
  return latest.pem;
}

/** The certificates of a PEM text, each with the line breaks that OpenSSL expects. */
export function pemCertificatesIn(text: string): string[] {
  const blocks = text.matchAll(/-----BEGIN CERTIFICATE-----([^-]+)-----END CERTIFICATE-----/g);
  return Array.from(blocks, ([, body = '']) => {
    const lines = body.replace(/\s+/g, '').replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN CERTIFICATE-----\n${lines}-----END CERTIFICATE-----\n`;
  });
}

async function readAuthorities(
  bundles: readonly string[],
  folders: readonly string[],
  extras: readonly string[],
): Promise<string> {
  let found: string[] = [];
  for (const bundle of bundles) if (found.length === 0) found = await certificatesAt(bundle);
  for (const folder of folders) {
    for (const path of await filesIn(folder)) found.push(...(await certificatesAt(path)));
  }
  // macOS and Windows, where commands run, keep the CAs that a company adds outside these files.
  if (process.platform !== 'linux') {
    found.push(...tls.getCACertificates('system').flatMap(pemCertificatesIn));
  }
  if (found.length === 0 || process.platform !== 'linux') {
    found.push(...tls.rootCertificates.flatMap(pemCertificatesIn));
  }
  for (const extra of extras) found.push(...(await certificatesAt(extra)));
  return [...new Set(found)].join('');
}

/** The files of a folder, without the links that `openssl rehash` makes to its other files. */
async function filesIn(folder: string): Promise<string[]> {
  const files: string[] = [];
  for (const entry of await readdir(folder, { withFileTypes: true }).catch(orNothing([]))) {
    const path = join(folder, entry.name);
    const target = entry.isSymbolicLink() ? await readlink(path).catch(orNothing('')) : '/';
    if (target.includes('/')) files.push(path);
  }
  return files;
}

async function certificatesAt(path: string): Promise<string[]> {
  const found = await stat(path).catch(orNothing(undefined));
  if (!found?.isFile() || found.size > FILE_BYTES_MAX) return [];
  return pemCertificatesIn(await readFile(path, 'latin1').catch(orNothing('')));
}

async function stampOf(path: string): Promise<string> {
  const found = await stat(path).catch(() => undefined);
  return found ? `${path} ${found.ino} ${found.size} ${found.ctimeMs}` : path;
}

/**
 * Skips a path that is missing or private. A lack of descriptors or memory is thrown instead,
 * because an incomplete list of CAs would be kept until the files change.
 */
function orNothing<T>(nothing: T): (error: NodeJS.ErrnoException) => T {
  return (error) => {
    if (['EMFILE', 'ENFILE', 'ENOMEM'].includes(error.code ?? '')) throw error;
    return nothing;
  };
}
