import { generateKeyPairSync } from 'node:crypto';
import t from 'tap';
import { withCaches } from '../../../../agents/common/routing/cache.ts';
import {
  authoritiesOf,
  certificateOf,
  isFieldValue,
  whyNoRegex,
} from '../../../../agents/common/routing/references.ts';
import { createAuthority, issueServing } from '../../../../src/api/auth/pki.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { savedForms } from '../../../support/saved-forms.ts';

const authority = await createAuthority();
const leaf = await issueServing(authority, { nodeName: 'Shop.test', addresses: ['*.shop.test'] });
const base64 = (text: string) => Buffer.from(text).toString('base64');
const secret = (certificate: string, key: string, metadata: object = {}) => ({
  metadata: { namespace: 'shop', name: 'tls', ...metadata },
  data: { 'tls.crt': base64(certificate), 'tls.key': base64(key) },
});

t.test('certificateOf: keeps chain and key, and no other text of the Secret', async (t) => {
  const chain = `bag attributes\r\n${leaf.certificatePem}\n\n; shutdown\n${authority.certificatePem}`;
  const found = certificateOf(secret(chain, `a comment\n${leaf.keyPem}`));
  t.match(found, {
    secret: 'shop/tls',
    pem: /^(-----BEGIN [A-Z ]+-----\n[^-]+-----END [A-Z ]+-----\n){3}$/,
  });
  t.ok('names' in found && ['shop.test', '*.shop.test'].every((one) => found.names.includes(one)));
});

t.test('certificateOf: every saved form of the files is the same certificate', async (t) => {
  const plain = secret(leaf.certificatePem, leaf.keyPem);
  const keys = new Map(savedForms(leaf.keyPem));
  for (const [name, bytes] of savedForms(leaf.certificatePem)) {
    const data = {
      'tls.crt': bytes.toString('base64'),
      'tls.key': keys.get(name)?.toString('base64') ?? '',
    };
    t.strictSame(certificateOf({ ...plain, data }), certificateOf(plain), name);
  }
});

t.test('certificateOf: names the key of the Secret that is unfit', async (t) => {
  const weak = generateKeyPairSync('rsa', { modulusLength: 1024 }).privateKey;
  const cases: [string, string, RegExp][] = [
    ['', leaf.keyPem, /tls.crt that holds no PEM/],
    [leaf.certificatePem.replace(/\n.{20}/, '\n'), leaf.keyPem, /tls.crt that holds a damaged/],
    [leaf.certificatePem.repeat(100), leaf.keyPem, /tls.crt that is larger/],
    [leaf.certificatePem, '', /no unencrypted PEM key in tls.key/],
    [leaf.certificatePem, authority.keyPem, /tls.key of another certificate/],
    [leaf.certificatePem, String(weak.export({ type: 'pkcs1', format: 'pem' })), /1024 bits/],
  ];
  for (const [certificate, key, problem] of cases)
    t.match(certificateOf(secret(certificate, key)), { problem });
});

t.test('certificateOf: parses each resourceVersion once', async (t) => {
  const at = (resourceVersion: string, key: string) =>
    certificateOf(secret(leaf.certificatePem, key, { uid: 'u', resourceVersion }));
  t.equal(at('1', leaf.keyPem), at('1', leaf.keyPem));
  const second = at('2', '');
  t.hasProp(second, 'problem');
  atOnce(withCaches((function* () {})()));
  t.not(at('2', ''), second, 'and forgets one that a translation has not used');
});

t.test('references: bundles, regular expressions and header values', async (t) => {
  t.notMatch(authoritiesOf(authority.certificatePem + authority.keyPem), { pem: /PRIVATE/ });
  t.equal(whyNoRegex('^/a/(b|c)+$'), undefined);
  t.match(whyNoRegex('/(?!a)'), /not in RE2 syntax/);
  t.match(whyNoRegex('(abc){999}'), /too complex/);
  t.same(['a\tb ü', 'a\r\nb', 'a\0'].map(isFieldValue), [true, false, false]);
});
