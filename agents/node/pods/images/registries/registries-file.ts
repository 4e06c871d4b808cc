/** Parses `registries.yaml`. Messages appear in pod events, so they quote no value. Pure. */

import { RE2JS } from 're2js';
import { messageOf, SkeinError } from '../../../../../src/lib/errors.ts';
import { didYouMean } from '../../../../../src/lib/near-miss.ts';
import { booleanOf, readYaml } from '../../../../../src/lib/read-yaml.ts';
import {
  DEFAULT_REGISTRY,
  parseImageName,
} from '../../../../../src/resources/core/pod/image-name.ts';
import type { RegistryAuth } from '../../ports.ts';
import { authOf, DEFAULT_HOSTS } from '../credentials.ts';

export type Rewrite = { readonly pattern: RE2JS; readonly replacement: string };

export type Address = {
  /** With the path of the API, usually `/v2`. */
  readonly url: URL;
  /** The key in `configs`: the host, with its port if one was written. */
  readonly host: string;
};

export type Mirror = {
  readonly endpoints: readonly Address[];
  readonly rewrites: readonly Rewrite[];
};

/** Paths are empty if unset. */
export type RegistryTls = {
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
  readonly insecureSkipVerify: boolean;
};

export type HostConfig = {
  readonly auth: RegistryAuth | undefined;
  readonly tls: RegistryTls | undefined;
};

/** The keys of both maps are hosts, or `*`. */
export type Registries = {
  readonly mirrors: ReadonlyMap<string, Mirror>;
  readonly configs: ReadonlyMap<string, HostConfig>;
};

const LOOPBACK_WITH_PORT = /^(?:localhost|127(?:\.\d+){3}|\[::1\]):(?!443\b)\d+/;

/** Throws config-invalid with the field or line, and the remedy. */
export function parseRegistries(text: string): Registries {
  const file = fieldsOf(parseText(text), 'the file', ['mirrors', 'configs', 'auths']);
  const configs = byHost(file.configs, 'configs', readConfig);
  for (const [host, auth] of byHost(file.auths, 'auths', readAuth)) {
    const own = configs.get(host);
    configs.set(host, { auth: own?.auth ?? auth, tls: (own ?? configs.get('*'))?.tls });
  }
  return { mirrors: byHost(file.mirrors, 'mirrors', readMirror), configs };
}

/** Parses an endpoint or a registry's name. The default scheme is https, but http for a port on loopback. */
export function addressOf(text: string, field: string): Address {
  const scheme = LOOPBACK_WITH_PORT.test(text) ? 'http' : 'https';
  const full = text.includes('://') ? text : `${scheme}://${text}`;
  const url = URL.parse(full);
  if (url === null || !/^https?:$/.test(url.protocol) || /[\s?#]/.test(text)) {
    return refuse(field, 'must be a URL such as https://mirror.example:5000');
  }
  if (url.username || url.password) refuse(field, 'has credentials; put them under configs');
  const host = canonicalHost(full.split('/')[2] ?? '');
  if (host === DEFAULT_REGISTRY) url.host = 'registry-1.docker.io';
  url.pathname = url.pathname.replace(/\/+$/, '') || '/v2';
  return { url, host };
}

function canonicalHost(text: string): string {
  const host = text.toLowerCase();
  return DEFAULT_HOSTS.includes(host) ? DEFAULT_REGISTRY : host;
}

function parseText(text: string): unknown {
  try {
    return readYaml(text, { scalars: 'text' });
  } catch (cause) {
    throw new SkeinError('config-invalid', messageOf(cause), { cause });
  }
}

function byHost<T>(
  value: unknown,
  section: string,
  read: (value: unknown, field: string) => T,
): Map<string, T> {
  const entries = Object.entries(mapOf(value, section)).map(([key, entry], index) => {
    const host = canonicalHost(key.replace(/^https?:\/\/|(?:\/v[12])?\/?$/g, ''));
    const withPort = /:\d+$/.test(host) ? host : `${host}:1`;
    if (host !== '*' && parseImageName(`${withPort}/app`)?.registry !== withPort) {
      refuse(`key ${index + 1} of ${section}`, 'must be a host with an optional port, or "*"');
    }
    return [host, read(entry, `${section}."${key}"`)] as const;
  });
  return new Map(entries);
}

function readMirror(value: unknown, field: string): Mirror {
  const { endpoint, rewrite } = fieldsOf(value, field, ['endpoint', 'rewrite']);
  const endpoints = [endpoint ?? []].flat().map((text, index) => {
    const at = `${field}.endpoint[${index}]`;
    return addressOf(textOf(text, at).trim(), at);
  });
  const rewrites = Object.entries(mapOf(rewrite, `${field}.rewrite`)).map(([source, to]) => {
    const at = `${field}.rewrite."${source}"`;
    const replacement = textOf(to, at);
    try {
      return { pattern: RE2JS.compile(source), replacement };
    } catch {
      return refuse(at, 'must have a regular expression (RE2) as its key');
    }
  });
  return { endpoints, rewrites };
}

function readConfig(value: unknown, field: string): HostConfig {
  const { auth, tls } = fieldsOf(value, field, ['auth', 'tls']);
  return { auth: readAuth(auth, `${field}.auth`), tls: readTls(tls, `${field}.tls`) };
}

function readAuth(value: unknown, field: string): RegistryAuth | undefined {
  // `token` is accepted and ignored: k3s has documented it, but does not read it.
  const { token: _, ...texts } = textsOf(value, field, [
    'username',
    'password',
    'auth',
    'identity_token',
    'token',
  ]);
  if (!Object.values(texts).some(Boolean)) return undefined;
  const { username, password, auth, identity_token: identitytoken } = texts;
  return (
    authOf('', { auth, identitytoken, ...(username && password && { username, password }) }) ??
    refuse(field, 'needs username and password, auth (base64 of user:password), or identity_token')
  );
}

function readTls(value: unknown, field: string): RegistryTls | undefined {
  const texts = textsOf(value, field, ['ca_file', 'cert_file', 'key_file', 'insecure_skip_verify']);
  const { insecure_skip_verify: skip, ...files } = texts;
  for (const [key, path] of Object.entries(files)) {
    if (path && !path.startsWith('/')) refuse(`${field}.${key}`, 'must be an absolute path');
  }
  const { ca_file: caFile, cert_file: certFile, key_file: keyFile } = files;
  if (!certFile !== !keyFile) refuse(field, 'needs both cert_file and key_file, or neither');
  const insecureSkipVerify =
    booleanOf(skip || false) ?? refuse(`${field}.insecure_skip_verify`, 'must be true or false');
  const isSet = caFile || certFile || insecureSkipVerify;
  return isSet ? { caFile, certFile, keyFile, insecureSkipVerify } : undefined;
}

function mapOf(value: unknown, field: string): Record<string, unknown> {
  const map = value ?? {};
  if (typeof map === 'object' && !Array.isArray(map)) return map as Record<string, unknown>;
  return refuse(field, 'must be a map (key: value)');
}

/** Refuses unknown keys: a misspelled `endpoint` would silently bypass the mirror. */
function fieldsOf<Key extends string>(
  value: unknown,
  field: string,
  keys: readonly Key[],
): Record<Key, unknown> {
  const map = mapOf(value, field);
  const unknown = Object.keys(map).find((key) => !keys.includes(key as Key));
  if (unknown === undefined) return map;
  // In `{password: a,b}` and `{password:a}`, YAML turns a secret into a key without a value. So
  // such a key is not quoted.
  const shown = map[unknown] === null ? 'an unknown key' : `the unknown key "${unknown}"`;
  return refuse(field, `has ${shown}${didYouMean(unknown, keys)}; known are ${keys.join(', ')}`);
}

function textsOf<Key extends string>(
  value: unknown,
  field: string,
  keys: readonly Key[],
): Record<Key, string> {
  const fields = fieldsOf(value, field, keys);
  const texts = keys.map((key) => [key, textOf(fields[key], `${field}.${key}`)]);
  return Object.fromEntries(texts);
}

function textOf(value: unknown, field: string): string {
  const text = value ?? '';
  return typeof text === 'string' ? text : refuse(field, 'must be a string; quote it');
}

function refuse(field: string, problem: string): never {
  throw new SkeinError('config-invalid', `${field} ${problem}`);
}
