/**
 * An envelope holds a new generation of the cluster's keys, encrypted for the members' identity
 * keys. No earlier key of the cluster opens it. The content is encrypted with a random key, and
 * that key once for each member, with the secret of an X25519 exchange between a key used only here
 * and the member's identity (src/mesh/identity-keys.ts). Opening is synchronous, since apply needs
 * it.
 */

import {
  createPrivateKey,
  createPublicKey,
  diffieHellman,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { SkeinError } from '../lib/errors.ts';
import { isRecord } from '../lib/is-record.ts';
import { KEY_BYTES, ValueCipher } from './value-cipher.ts';

/** Not secret. Binary fields are base64url. */
export type Envelope = {
  readonly generation: number;
  /** The public half of the sender's X25519 key. */
  readonly sender: string;
  /** The encrypted key of the content, by peer id. */
  readonly recipients: Readonly<Record<string, string>>;
  readonly content: string;
};

/** A member with the 32 bytes of its public X25519 key. */
export type Recipient = { readonly peer: string; readonly publicKey: Uint8Array };

/** A member with the 32 bytes of its private X25519 key. */
export type EnvelopeOpener = { readonly peer: string; readonly privateKey: Uint8Array };

/**
 * The PKCS #8 encoding of an X25519 private key, without the 32 key bytes that end it (RFC 8410,
 * section 7).
 */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');
const CONTENT = 'envelope content';

/** Encrypts `content` so that exactly `recipients` can read it. */
export function createEnvelope(
  generation: number,
  content: Uint8Array,
  recipients: readonly Recipient[],
): Envelope {
  const privateKey = privateKeyOf(randomBytes(KEY_BYTES));
  const sender = String(createPublicKey(privateKey).export({ format: 'jwk' }).x);
  const contentKey = randomBytes(KEY_BYTES);
  const encryptedKeys = recipients.map(({ peer, publicKey }) => {
    const cipher = sharedCipher(privateKey, textOf(publicKey));
    return [peer, textOf(cipher.encrypt(`${generation} ${sender} ${peer}`, contentKey))];
  });
  return {
    generation,
    sender,
    recipients: Object.fromEntries(encryptedKeys),
    content: textOf(new ValueCipher(contentKey, CONTENT).encrypt(`${generation}`, content)),
  };
}

/**
 * Returns the content; undefined if the envelope is not addressed to `opener`. Throws data-damaged
 * if it was modified, or the key is not that member's.
 */
export function openEnvelope(envelope: Envelope, opener: EnvelopeOpener): Buffer | undefined {
  const { generation, sender, recipients, content } = envelope;
  const encryptedKey = recipients[opener.peer];
  if (encryptedKey === undefined) return undefined;
  const cipher = sharedCipher(privateKeyOf(opener.privateKey), sender);
  const place = `${generation} ${sender} ${opener.peer}`;
  const contentKey = cipher.decrypt(place, bytesOf(encryptedKey));
  const opened =
    contentKey && new ValueCipher(contentKey, CONTENT).decrypt(`${generation}`, bytesOf(content));
  if (opened !== undefined) return opened;
  const text = `the keys of generation ${generation} cannot be decrypted with the identity of this node`;
  throw new SkeinError('data-damaged', text);
}

export function isEnvelope(value: unknown): value is Envelope {
  if (!isRecord(value)) return false;
  const { generation, sender, recipients, content } = value;
  if (!Number.isSafeInteger(generation) || !isRecord(recipients)) return false;
  return [sender, content, ...Object.values(recipients)].every((text) => typeof text === 'string');
}

function privateKeyOf(bytes: Uint8Array): KeyObject {
  const key = Buffer.concat([PKCS8_PREFIX, bytes]);
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

function sharedCipher(privateKey: KeyObject, x: string): ValueCipher {
  const publicKey = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'X25519', x } });
  return new ValueCipher(diffieHellman({ privateKey, publicKey }), 'envelope recipient');
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('base64url');
const bytesOf = (text: string): Buffer => Buffer.from(text, 'base64url');
