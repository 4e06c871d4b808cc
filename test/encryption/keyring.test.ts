import t from 'tap';
import { createEnvelope, openEnvelope } from '../../src/encryption/envelope.ts';
import { type ClusterKeys, stageOf, trustBundle } from '../../src/encryption/key-set.ts';
import { Keyring } from '../../src/encryption/keyring.ts';
import { loadIdentity } from '../../src/mesh/identity.ts';
import { exchangeKeyOfPeer, readExchangeKey } from '../../src/mesh/identity-keys.ts';
import { replacedKeys } from '../../src/rotation/next-keys.ts';
import { firstKeys, identityOf } from '../rotation/support.ts';
import { testdir } from '../support/testdir.ts';

const [a, b, removed] = [identityOf('a'), identityOf('b'), identityOf('removed')];
const first = await firstKeys();
const second = await replacedKeys(first, 'trust');
const third = await replacedKeys(second, 'drop');
const envelopeOf = (keys: ClusterKeys) =>
  createEnvelope(stageOf(keys).generation, Buffer.from(JSON.stringify(keys)), [a, b]);
const tokenKeysOf = (keyring: Keyring) => keyring.trusted.map(({ tokenKeyPem }) => tokenKeyPem);

t.test('envelope: only the key of a recipient opens it, and only unchanged', async (t) => {
  const envelope = createEnvelope(1, Buffer.from('keys'), [a, b]);
  for (const member of [a, b]) t.equal(String(openEnvelope(envelope, member)), 'keys');
  t.equal(openEnvelope(envelope, removed), undefined);
  const damaged = { code: 'data-damaged' };
  t.throws(() => openEnvelope(envelope, { ...removed, peer: 'a' }), damaged);
  t.throws(() => openEnvelope({ ...envelope, generation: 2 }, a), damaged);
  t.throws(() => openEnvelope({ ...envelope, content: envelope.content.slice(4) }, a), damaged);
});

t.test("envelope: one for a peer id opens with that node's key file", async (t) => {
  const path = `${testdir(t)}/identity.key`;
  const { id: peer } = await loadIdentity(path);
  const recipient = { peer, publicKey: await exchangeKeyOfPeer(peer) };
  const envelope = createEnvelope(1, Buffer.from('keys'), [recipient]);
  const privateKey = await readExchangeKey(path);
  t.equal(String(openEnvelope(envelope, { peer, privateKey })), 'keys');
});

t.test('keyring: it trusts both, then signs with the new keys, then drops the old', async (t) => {
  const keyring = new Keyring(first, a);
  const bundles = new Set([trustBundle(keyring.keys)]);
  keyring.receive(envelopeOf(second));
  const expected = [
    ['trust', [first, second]],
    ['reissue', [second, first]],
    ['drop', [second]],
  ] as const;
  for (const [phase, trusted] of expected) {
    keyring.advance({ generation: 1, phase });
    t.strictSame(
      tokenKeysOf(keyring),
      trusted.map(({ tokenKeyPem }) => tokenKeyPem),
    );
    bundles.add(trustBundle(keyring.keys));
  }
  t.equal(bundles.size, 4, 'each phase has its own bundle');
  t.notOk(JSON.stringify(keyring.keys).includes(JSON.stringify(first.caKeyPem)));
});

t.test('keyring: an old log brings no old key back, but can be read', async (t) => {
  const keyring = new Keyring(first, a);
  const wrapped = keyring.clusterKey.makeDataKey();
  const local = keyring.localCipher('test');
  const checkpoint = local.encrypt('pod', Buffer.from('old'));
  keyring.receive(envelopeOf(third));
  keyring.receive(envelopeOf(second));
  keyring.advance({ generation: 1, phase: 'reissue' });
  keyring.advance({ generation: 2, phase: 'trust' });
  t.strictSame(keyring.keys, third);
  t.equal(keyring.unwrap(wrapped).id, wrapped.id);
  t.equal(String(local.decrypt('pod', checkpoint)), 'old');
  const stolen = new Keyring(first).localCipher('test');
  t.equal(stolen.decrypt('pod', local.encrypt('pod', Buffer.from('new'))), undefined);
});

t.test('keyring: a node that is no recipient is told to join again', async (t) => {
  const envelope = envelopeOf(second);
  t.throws(() => new Keyring(first, removed).receive(envelope), {
    code: 'key-missing',
    message: /generation 1, which were not sent to this node.*join again/,
  });
});
