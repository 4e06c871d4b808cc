/** Turns a Secret into the files with which git and ssh reach a server. Pure. */

import { decodeBase64Text } from '../../../lib/decode-text.ts';
import { isOneLine } from '../../../lib/one-line.ts';
import { CheckoutError } from './checkout-error.ts';
import type { Transport } from './source.ts';
import type { SecretData } from './types.ts';

export type AccessFiles = Readonly<Record<string, string>>;

/** The keys of the Secret for each setting, as Flux, Kubernetes and Argo CD name them. */
const KEYS = {
  username: ['username'],
  password: ['password'],
  token: ['bearerToken'],
  authority: ['ca.crt', 'caFile'],
  certificate: ['tls.crt', 'tlsClientCertData'],
  certificateKey: ['tls.key', 'tlsClientCertKey'],
  identity: ['identity', 'ssh-privatekey', 'sshPrivateKey'],
  knownHosts: ['known_hosts'],
} as const;

type Access = Readonly<Record<keyof typeof KEYS, string>>;

/**
 * Keys of Flux and Argo CD that would change how the server is reached, and that Skein does not
 * support. Each has a remedy.
 */
const UNSUPPORTED: readonly (readonly [RegExp, string])[] = [
  [/^insecure(IgnoreHostKey)?$/, 'give ca.crt or known_hosts'],
  [/^(githubApp|gcpServiceAccountKey|useAzureWorkloadIdentity)/, 'use a token or a deploy key'],
  [/^proxy$/, "set the proxy in the nodes' config.yaml"],
  [/^enableLfs$/, 'commit the files themselves'],
];
/** A transfer that has stood still for so long is given up. */
const SILENCE_SECONDS_MAX = 60;

const SSH_CONFIG = `User git
BatchMode yes
IdentitiesOnly yes
IdentityFile /work/identity
PreferredAuthentications publickey
StrictHostKeyChecking yes
UserKnownHostsFile /work/known_hosts
UpdateHostKeys no
ConnectTimeout ${SILENCE_SECONDS_MAX / 2}
ServerAliveInterval ${SILENCE_SECONDS_MAX / 3}
`;

/** Returns the files by their paths in git's home folder. Throws InvalidSecret. */
export function accessFiles(transport: Transport, secret: SecretData | undefined): AccessFiles {
  const access = readAccess(secret ?? {});
  if (transport === 'ssh') return sshFiles(access);
  const { password, token, authority, certificate } = access;
  if (secret && !(password || token || authority || certificate))
    throw invalid(
      'the Secret has nothing for an HTTPS URL',
      'give it username and password, bearerToken or ca.crt, or use an SSH URL',
    );
  if (transport === 'http' && secret)
    throw invalid(
      'http:// would send credentials unencrypted, and checks no certificate',
      'use https:// or SSH, or name no Secret',
    );
  return httpFiles(access);
}

function readAccess(secret: SecretData): Access {
  const text = (key: string) => decodeBase64Text(secret[key]);
  for (const key of Object.keys(secret)) {
    const remedy = UNSUPPORTED.find(([pattern]) => pattern.test(key))?.[1];
    if (remedy && !/^(false)?\s*$/.test(text(key)))
      throw invalid(`the Secret's key ${key} is not supported`, `remove it, and ${remedy}`);
  }
  // `echo` and editors add a line break.
  const firstOf = (keys: readonly string[]) =>
    (keys.map(text).find(Boolean) ?? '').replace(/\n$/, '');
  const entries = Object.entries(KEYS).map(([name, keys]) => [name, firstOf(keys)]);
  return Object.fromEntries(entries);
}

function httpFiles(access: Access): AccessFiles {
  const { authority, certificate, certificateKey } = access;
  if (Boolean(certificate) !== Boolean(certificateKey))
    throw invalid('the Secret has only one of tls.crt and tls.key', 'give both, or neither');
  const authorization = authorizationOf(access);
  const settings = [
    // A redirect would take the credentials, or the node, to a server that nobody has named.
    'followRedirects = false',
    'lowSpeedLimit = 1',
    `lowSpeedTime = ${SILENCE_SECONDS_MAX}`,
    ...(certificate ? ['sslCert = /work/tls.crt', 'sslKey = /work/tls.key'] : []),
    // Unlike a credential helper, a header avoids a first request without credentials.
    ...(authorization ? [`extraHeader = Authorization: ${authorization}`] : []),
  ];
  return {
    '.config/git/config': `[http]\n${settings.join('\n')}\n`,
    'ca.crt': `${authority}\n`,
    'tls.crt': `${certificate}\n`,
    'tls.key': `${certificateKey}\n`,
  };
}

function authorizationOf({ username, password, token }: Access): string | undefined {
  if (token && password)
    throw invalid('the Secret has both password and bearerToken', 'remove one of them');
  if (token && !/^[\w.~+/=:-]+$/.test(token))
    throw invalid("the Secret's bearerToken has characters that no token has", 'copy it again');
  if (token) return `Bearer ${token}`;
  if (username && !password)
    throw invalid('the Secret has a username and no password', 'add the password or token');
  if (!isOneLine(username + password))
    throw invalid("the Secret's username or password has several lines", 'copy it again');
  return password && `Basic ${Buffer.from(`${username || 'git'}:${password}`).toString('base64')}`;
}

function sshFiles({ identity, knownHosts }: Access): AccessFiles {
  if (!identity.includes('PRIVATE KEY-----'))
    throw invalid(
      'an SSH URL needs a private key',
      'name a Secret that has the private key as identity, ssh-privatekey or sshPrivateKey',
    );
  if (hasPassphrase(identity))
    throw invalid('the private key has a passphrase', 'remove it with "ssh-keygen -p"');
  if (!knownHosts)
    throw invalid(
      'the Secret has no known_hosts',
      'add the output of ssh-keyscan under that key, after you have checked its fingerprints',
    );
  return {
    '.config/git/config': '[core]\nsshCommand = ssh -F /work/ssh_config\n[ssh]\nvariant = ssh\n',
    ssh_config: SSH_CONFIG,
    identity: `${identity}\n`,
    known_hosts: `${knownHosts}\n`,
  };
}

/**
 * An encrypted PEM key says `ENCRYPTED` in a header. In OpenSSH's own format, the body begins with
 * the names of the cipher and of the key derivation, which is `bcrypt` if there is a passphrase.
 */
function hasPassphrase(key: string): boolean {
  const [, body] = key.split('BEGIN OPENSSH PRIVATE KEY-----');
  if (body === undefined) return key.includes('ENCRYPTED');
  return Buffer.from(body.slice(0, 200), 'base64').includes('bcrypt');
}

const invalid = (problem: string, remedy: string): CheckoutError =>
  new CheckoutError('InvalidSecret', problem, remedy);
