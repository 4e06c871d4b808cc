/**
 * A node's identity: an Ed25519 key, generated at first start and stored in a file that only its
 * owner can read. The peer id derived from it is the node's id everywhere, and never reused for
 * another machine.
 */

import { mkdir, readFile, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { PrivateKey } from '@libp2p/interface';
import { peerIdFromPrivateKey } from '@libp2p/peer-id';
import { SkeinError } from '../lib/errors.ts';
import { writePrivateFile } from '../lib/private-file.ts';
import type { PeerId } from './types.ts';

export type Identity = {
  /** The peer id as text: the node's id in every part of the product. */
  readonly id: PeerId;
  readonly privateKey: PrivateKey;
  /** The private key as stored in the file; secret. */
  readonly bytes: Uint8Array;
};

/** Generates an identity without storing it. */
export async function createIdentity(): Promise<Identity> {
  return identityOf(await generateKeyPair('Ed25519'));
}

/** Parses the key in `bytes` (see `Identity.bytes`). Throws data-damaged if it is invalid. */
export function parseIdentity(bytes: Uint8Array, origin = 'the given key'): Identity {
  try {
    const key = privateKeyFromProtobuf(bytes);
    if (key.type !== 'Ed25519') throw new TypeError(`expected an Ed25519 key, got ${key.type}`);
    return identityOf(key);
  } catch (cause) {
    throw new SkeinError('data-damaged', `${origin} is not a node key`, { cause });
  }
}

/**
 * Loads the identity from `path`, or generates and stores one durably (mode 0600) if the file does
 * not exist. Throws data-damaged if the file holds no key, config-invalid if other users may read
 * it.
 */
export async function loadIdentity(path: string): Promise<Identity> {
  const existing = await readIdentity(path);
  if (existing !== undefined) return existing;
  const identity = await createIdentity();
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await writePrivateFile(path, identity.bytes);
  return identity;
}

async function readIdentity(path: string): Promise<Identity | undefined> {
  try {
    const [bytes, facts] = await Promise.all([readFile(path), stat(path)]);
    if ((facts.mode & 0o077) !== 0) {
      const mode = (facts.mode & 0o777).toString(8);
      throw new SkeinError(
        'config-invalid',
        `${path} has mode ${mode}: a node key must be readable by its owner only (chmod 600)`,
      );
    }
    return parseIdentity(bytes, path);
  } catch (error) {
    if (isNodeError(error) && error.code === 'ENOENT') return undefined;
    throw error;
  }
}

function identityOf(privateKey: PrivateKey): Identity {
  const id = peerIdFromPrivateKey(privateKey).toString();
  return { id, privateKey, bytes: privateKeyToProtobuf(privateKey) };
}

function isNodeError(error: unknown): error is NodeJS.ErrnoException {
  return error instanceof Error && 'code' in error;
}
