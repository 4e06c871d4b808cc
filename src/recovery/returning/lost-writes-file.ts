/**
 * The files `lost-writes-<time>.jsonl` in the data directory: one line of JSON for each write. Secrets,
 * and whatever else the store encrypts, are encrypted with the cluster key.
 */

import { readdir, readFile } from 'node:fs/promises';
import { dataPaths, readClusterFile } from '../../data-directory/data-dir.ts';
import { Keyring } from '../../encryption/keyring.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { writePrivateFile } from '../../lib/private-file.ts';
import { INTERNAL_PREFIX, parseKey, resourcePrefix } from '../../store/keys.ts';
import type { LostWrite, Manifest } from './lost-writes.ts';

/** A line of the file. A deletion has no object. */
export type KeptWrite = Omit<LostWrite, 'object'> & {
  /** As kubectl takes it: `secrets`, `deployments.apps`. Internal records are in the group `skein`. */
  readonly resource: string;
  readonly namespace?: string;
  readonly name: string;
  readonly object?: Manifest;
  /** Base64, in place of `object`. */
  readonly encrypted?: string;
};

export type KeptWrites = { readonly file: string; readonly writes: readonly KeptWrite[] };

const FILE_NAME = /^lost-writes-.*\.jsonl$/;
const PURPOSE = 'lost writes';
const ALWAYS_ENCRYPTED = [resourcePrefix('', 'secrets'), INTERNAL_PREFIX];

/** Replaces the file durably, with mode 0600. `encrypts` names further keys to encrypt. */
export function writeLostWrites(
  path: string,
  writes: readonly LostWrite[],
  { keyring, encrypts }: { readonly keyring: Keyring; readonly encrypts: (key: string) => boolean },
): Promise<void> {
  const cipher = keyring.localCipher(PURPOSE);
  const lineOf = ({ object: { bytes }, ...write }: LostWrite): string => {
    const { key, change } = write;
    const head = { ...nameOf(key), ...write };
    if (change === 'deleted') return JSON.stringify(head);
    if (encrypts(key) || ALWAYS_ENCRYPTED.some((prefix) => key.startsWith(prefix))) {
      return JSON.stringify({ ...head, encrypted: cipher.encrypt(key, bytes).toString('base64') });
    }
    // Insert the stored bytes as they are, so that 64-bit integers stay exact.
    return `${JSON.stringify(head).slice(0, -1)},"object":${bytes.toString('utf8')}}`;
  };
  return writePrivateFile(
    path,
    writes.values().map((write) => Buffer.from(`${lineOf(write)}\n`)),
  );
}

/** Returns the resource, namespace and name of a key of the store. */
export function nameOf(key: string): Pick<KeptWrite, 'resource' | 'namespace' | 'name'> {
  const { group = '', plural = '', namespace, name = key } = parseKey(key) ?? {};
  const resource = group === '' ? plural : `${plural}.${group}`;
  return { resource, ...(namespace && { namespace }), name };
}

/**
 * Reads all files in data directory `root`, the oldest first; with `decrypt` every write but a
 * deletion has its object. Rejects with config-invalid, data-damaged or key-missing.
 */
export async function readLostWrites(root: string, decrypt: boolean): Promise<KeptWrites[]> {
  const names = await readdir(root).catch((cause: unknown) => {
    const text = `--data-dir: ${root} cannot be read (${messageOf(cause)}); run this as root, on the machine that returned`;
    throw new SkeinError('config-invalid', text, { cause });
  });
  const cluster = decrypt ? await readClusterFile(dataPaths(root).cluster) : undefined;
  const cipher = cluster && new Keyring(cluster).localCipher(PURPOSE);
  const open = (file: string, { encrypted, ...write }: KeptWrite): KeptWrite => {
    if (encrypted === undefined) return write;
    if (!decrypt) return { ...write, encrypted };
    const bytes = cipher?.decrypt(write.key, Buffer.from(encrypted, 'base64'));
    if (bytes) return { ...write, object: parseJson(bytes.toString('utf8')) as Manifest };
    const text = `${write.key} in ${file} cannot be decrypted with the keys in ${root}/cluster.json; run this on a replica of the cluster that the machine returned to`;
    throw new SkeinError('key-missing', text);
  };
  const files: KeptWrites[] = [];
  for (const name of names.filter((one) => FILE_NAME.test(one)).sort()) {
    const file = `${root}/${name}`;
    const lines = (await readFile(file, 'utf8')).split('\n').filter((line) => line !== '');
    files.push({ file, writes: lines.map((line, at) => open(file, parseLine(line, file, at))) });
  }
  return files;
}

function parseLine(line: string, file: string, at: number): KeptWrite {
  try {
    const write = parseJson(line) as KeptWrite;
    if (typeof write.key !== 'string') throw new Error('it has no key');
    return write;
  } catch (cause) {
    const text = `line ${at + 1} of ${file} cannot be read (${messageOf(cause)}); correct or delete that line`;
    throw new SkeinError('data-damaged', text, { cause });
  }
}
