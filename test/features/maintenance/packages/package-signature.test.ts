import { generateKeyPairSync, type KeyObject, randomBytes } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import {
  fingerprintOf,
  parsePrivateKey,
  parsePublicKey,
  signPackage,
  verifyPackage,
} from '../../../../src/features/maintenance/packages/package-signature.ts';
import { testdir } from '../../../support/testdir.ts';

const pemOf = (key: KeyObject): string =>
  String(key.export({ type: key.type === 'public' ? 'spki' : 'pkcs8', format: 'pem' }));
const [ours, theirs] = [generateKeyPairSync('ed25519'), generateKeyPairSync('ed25519')];
const [OURS, THEIRS] = [pemOf(ours.publicKey), pemOf(theirs.publicKey)];

t.test('package signature: only a trusted key counts, and signing again replaces', async (t) => {
  const path = `${testdir(t, { a: randomBytes(200_000) })}/a`;
  await t.rejects(verifyPackage(path, [OURS]), /not signed/);
  await signPackage(path, ours.privateKey);
  const signed = await readFile(path);
  await t.resolves(verifyPackage(path, [THEIRS, OURS]));
  await t.rejects(verifyPackage(path, []), /does not trust/);
  await signPackage(path, theirs.privateKey);
  await t.rejects(verifyPackage(path, [OURS]), new RegExp(fingerprintOf(THEIRS)));
  await signPackage(path, ours.privateKey);
  t.ok(signed.equals(await readFile(path)));
});

t.test('package signature: no byte can be changed, added or left out', async (t) => {
  const path = `${testdir(t, { a: '!<arch>\n' })}/a`;
  await signPackage(path, ours.privateKey);
  const signed = await readFile(path);
  const flipped = [...signed].map((byte, at) => Buffer.from(signed).fill(byte ^ 1, at, at + 1));
  const cut = [signed.subarray(1), signed.subarray(8), signed.subarray(0, -1), Buffer.alloc(0)];
  const outcomes = new Set<unknown>();
  for (const bytes of [...flipped, ...cut, Buffer.concat([signed, signed])]) {
    await writeFile(path, bytes);
    outcomes.add(await verifyPackage(path, [OURS]).catch((error) => error.code));
  }
  t.strictSame([...outcomes], ['config-invalid']);
});

t.test('package signature: keys of another kind are refused', async (t) => {
  const other = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const secret = pemOf(ours.privateKey);
  for (const pem of ['', secret, OURS + secret, pemOf(other.publicKey)]) {
    t.throws(() => parsePublicKey(pem), /no Ed25519 public key/);
  }
  for (const pem of [OURS, pemOf(other.privateKey)])
    t.throws(() => parsePrivateKey(pem), /openssl/);
  t.ok(parsePrivateKey(secret).equals(ours.privateKey));
});
