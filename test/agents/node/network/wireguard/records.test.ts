import t from 'tap';
import { KEYS_ANNOTATION } from '../../../../../agents/node/network/encryption.ts';
import { deriveKeyPair, readKeys } from '../../../../../agents/node/network/wireguard/keys.ts';
import { KeyRecords } from '../../../../../agents/node/network/wireguard/records.ts';
import { createIdentity, type Identity } from '../../../../../src/mesh/identity.ts';
import { signText, verifyText } from '../../../../../src/mesh/signatures.ts';
import type { Node } from '../../../../../src/resources/generated/kinds.ts';
import { testdir } from '../../../../support/testdir.ts';

t.test('wireguard: a record counts only if the member of its Node signed it', async (t) => {
  const [a, b] = [await createIdentity(), await createIdentity()];
  const members = new Map([['a', a.id]]);
  const recordsOf = (identity: Identity) =>
    new KeyRecords({
      secret: identity.bytes,
      sign: (text) => signText(identity, text),
      peerOf: (name) => members.get(name),
      verify: verifyText,
    });
  const reader = recordsOf(b);
  const read = async (text: string) => {
    const node = { metadata: { name: 'a', annotations: { [KEYS_ANNOTATION]: text } } };
    return (await reader.read([node as unknown as Node])).get('a');
  };
  const recordOf = (publicKey: string) => ({
    keys: [{ generation: 0, publicKey, accepts: [] }],
    sending: 0,
  });
  const { publicKey } = deriveKeyPair(a.bytes);
  const record = recordOf(publicKey);
  const text = await recordsOf(a).encode('a', record);
  const invalid = {
    'a changed key': text.replace(publicKey, deriveKeyPair(a.bytes).publicKey),
    'another signer': await recordsOf(b).encode('a', record),
    'another node name': await recordsOf(a).encode('b', record),
    'a malformed key': await recordsOf(a).encode('a', recordOf('not a key')),
    'no signature': JSON.stringify(record),
    'no JSON': '{',
    'no object': 'null',
  };
  for (const [what, bad] of Object.entries(invalid)) t.equal(await read(bad), undefined, what);
  t.strictSame(await read(text), record);
  members.set('a', b.id);
  t.equal(await read(text), undefined, 'another machine has taken the name');
  members.delete('a');
  t.equal(await read(text), undefined, 'the member was removed');
});

t.test('wireguard: a corrupt key file holds no keys', async (t) => {
  const files = { cut: '[{"priv', object: '{}', short: '[{"privateKey":"AA=="}]' };
  const directory = testdir(t, files);
  for (const name of Object.keys(files)) t.strictSame(await readKeys(`${directory}/${name}`), []);
});
