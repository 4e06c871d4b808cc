import { randomBytes } from 'node:crypto';
import { defaultCrypto, type pureJsCrypto } from '@chainsafe/libp2p-noise/crypto';
import t from 'tap';
import { Uint8ArrayList } from 'uint8arraylist';
import { NOISE_CRYPTO } from '../../src/mesh/noise-ciphers.ts';

const ciphers = (crypto: typeof pureJsCrypto) => ({
  encrypt: crypto.chaCha20Poly1305Encrypt,
  decrypt: crypto.chaCha20Poly1305Decrypt,
});

const SIZES = [0, 1, 1199, 1200, 2031, 2032, 2047, 2048, 5000, 65_000];

t.test(
  'noise: ciphers with cached keys are compatible with those of noise, in pieces too',
  async (t) => {
    const [ours, theirs] = [ciphers(NOISE_CRYPTO), ciphers(defaultCrypto)];
    const key = new Uint8Array(randomBytes(32));
    const data = new Uint8Array(randomBytes(32));
    for (const [number, size] of SIZES.entries()) {
      const nonce = new Uint8Array(12).fill(number);
      const text = new Uint8Array(randomBytes(size));
      // Noise has the types of an older release of the list.
      const pieces = () =>
        new Uint8ArrayList(text.slice(0, size / 2), text.slice(size / 2)) as never;
      const ciphertext = ours.encrypt(pieces(), nonce, data, key).subarray();
      t.ok(
        Buffer.from(theirs.encrypt(text, nonce, data, key).subarray()).equals(ciphertext),
        `${size}`,
      );
      const copies = [ciphertext.slice(), ciphertext.slice()] as const;
      t.ok(Buffer.from(ours.decrypt(copies[0], nonce, data, key).subarray()).equals(text));
      t.ok(Buffer.from(theirs.decrypt(copies[1], nonce, data, key).subarray()).equals(text));
    }
  },
);

t.test('noise: a modified or truncated packet is not decrypted', async (t) => {
  const { encrypt, decrypt } = ciphers(NOISE_CRYPTO);
  const [key, nonce, data] = [new Uint8Array(32).fill(1), new Uint8Array(12), new Uint8Array(0)];
  for (const size of [1000, 3000]) {
    const whole = () => Uint8Array.from(encrypt(new Uint8Array(size), nonce, data, key).subarray());
    t.equal(decrypt(whole(), nonce, data, key).byteLength, size);
    for (const at of [0, 700, size + 9]) {
      const ciphertext = whole();
      ciphertext[at] = (ciphertext[at] ?? 0) ^ 1;
      t.throws(() => decrypt(ciphertext, nonce, data, key), `byte ${at} of ${size}`);
    }
    t.throws(() => decrypt(whole(), nonce, data, new Uint8Array(32).fill(2)), 'another key');
    t.throws(() => decrypt(whole().slice(0, -100), nonce, data, key), 'cut');
  }
});
