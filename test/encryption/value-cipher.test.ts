import { inspect } from 'node:util';
import fc from 'fast-check';
import t from 'tap';
import { OVERHEAD_BYTES, ValueCipher } from '../../src/encryption/value-cipher.ts';

const KEY = Buffer.alloc(32, 7);
const cipher = new ValueCipher(KEY, 'test');
const nonceOf = (encrypted: Buffer): string => encrypted.subarray(0, 12).toString('hex');

t.test('value cipher: a value decrypts to the same bytes, at its place only', async (t) => {
  fc.assert(
    fc.property(
      fc.string(),
      fc.string(),
      fc.uint8Array({ maxLength: 300 }),
      (place, other, value) => {
        const encrypted = cipher.encrypt(place, value);
        const opened = cipher.decrypt(place, encrypted);
        const elsewhere = place === other ? undefined : cipher.decrypt(other, encrypted);
        return (
          opened?.equals(value) === true &&
          elsewhere === undefined &&
          encrypted.length === value.length + OVERHEAD_BYTES
        );
      },
    ),
    { numRuns: 300 },
  );
  t.equal(
    new ValueCipher(KEY, 'another purpose').decrypt('p', cipher.encrypt('p', KEY)),
    undefined,
  );
  t.equal(
    new ValueCipher(Buffer.alloc(32, 8), 'test').decrypt('p', cipher.encrypt('p', KEY)),
    undefined,
  );
});

t.test('value cipher: a modified, truncated or extended value is not decrypted', async (t) => {
  const encrypted = cipher.encrypt('place', Buffer.from('correct horse'));
  for (let at = 0; at < encrypted.length; at++) {
    const bent = Buffer.from(encrypted);
    bent[at] = (bent[at] ?? 0) ^ 1;
    if (cipher.decrypt('place', bent) !== undefined) t.fail(`byte ${at} may be changed`);
  }
  for (let length = 0; length < encrypted.length; length++) {
    if (cipher.decrypt('place', encrypted.subarray(0, length)))
      t.fail(`it may be cut to ${length} bytes`);
  }
  t.equal(cipher.decrypt('place', Buffer.concat([encrypted, Buffer.alloc(1)])), undefined);
  t.ok(cipher.decrypt('place', encrypted), 'untouched it opens');
});

t.test(
  'value cipher: equal input gives equal bytes; different input never the same nonce',
  async (t) => {
    const again = new ValueCipher(Buffer.from(KEY), 'test');
    const value = Buffer.from('value');
    t.strictSame(cipher.encrypt('place', value), again.encrypt('place', value));
    const nonces = new Set<string>();
    let inputs = 0;
    for (let place = 0; place < 60; place++) {
      for (let length = 0; length < 60; length++) {
        inputs++;
        nonces.add(nonceOf(cipher.encrypt('p'.repeat(place), Buffer.from('p'.repeat(length)))));
      }
    }
    t.equal(nonces.size, inputs, 'not even where place and value run into one another');
  },
);

t.test('value cipher: neither inspection nor JSON shows a key', async (t) => {
  const shown = inspect(cipher, { depth: 9, showHidden: true }) + JSON.stringify(cipher);
  t.notMatch(shown, /07 ?07|BwcH/);
});
