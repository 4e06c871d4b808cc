/** What is refused before any program runs, and what errors leave out. */

import t from 'tap';
import { SandboxError } from '../../../../src/extension/sandbox.ts';
import { accessFiles } from '../../../../src/features/git/checkout/access.ts';
import { hasCiphertext } from '../../../../src/features/git/checkout/ciphertext.ts';
import { readAgeKeys } from '../../../../src/features/git/checkout/decrypt.ts';
import { failureOf } from '../../../../src/features/git/checkout/git-failure.ts';
import { LIMITS } from '../../../../src/features/git/checkout/limits.ts';
import { readSigners } from '../../../../src/features/git/checkout/signers.ts';
import { fullNameOf, transportOf } from '../../../../src/features/git/checkout/source.ts';
import { secretData } from '../support/test-repository.ts';
import { fails } from './support.ts';

t.test('git source: only URLs of HTTPS, HTTP and SSH pass', async (t) => {
  for (const [url, transport] of Object.entries({
    'https://git.example.com/team/My%20Shop.git': 'https',
    'http://[fd00::1]:3000/shop': 'http',
    'ssh://git@git.example.com:2222/~ada/shop.git': 'ssh',
    'git@git.example.com:team/shop.git': 'ssh',
  }))
    t.equal(transportOf(url), transport, url);
  for (const url of [
    ...['file:///srv/shop', '/srv/shop', './shop', 'ext::true', 'git://example.com/shop', ''],
    ...['--upload-pack=true', 'ssh://-oProxyCommand=true/shop', 'git@-x:shop', 'git@host:-x'],
    ...['a@ext::true', 'https://example.com/page?', 'https://example.com/page#', 'https://a/b\nc'],
  ])
    t.throws(() => transportOf(url), fails('InvalidSource'), url);
  for (const url of ['https://token@example.com/shop', 'ssh://ada:token@example.com/shop'])
    t.throws(() => transportOf(url), fails('InvalidSource', /^the URL has credentials in it$/));
});

t.test('git source: the name of a ref is no option, pattern or refspec', async (t) => {
  t.equal(fullNameOf({ kind: 'branch', name: 'release/1.x' }), 'refs/heads/release/1.x');
  for (const name of ['', '-x', 'a*', 'a:b', 'a..b', 'a^{}', 'a b', '.a', 'a/', 'a.lock', 'a\n'])
    t.throws(() => fullNameOf({ kind: 'tag', name }), fails('InvalidSource'), name);
});

t.test("git access: the keys of Flux, Argo CD and Kubernetes' types are alike", async (t) => {
  const key = '-----BEGIN PRIVATE KEY-----\r\nAAAA';
  for (const name of ['identity', 'ssh-privatekey', 'sshPrivateKey']) {
    const secret = secretData({ [name]: key, known_hosts: 'a', type: 'git', insecure: 'false' });
    t.equal(accessFiles('ssh', secret)['identity'], '-----BEGIN PRIVATE KEY-----\nAAAA\n', name);
  }
  const https = (texts: Record<string, string>) => accessFiles('https', secretData(texts));
  t.same(https({ password: 'a\n' }), https({ username: 'git', password: 'a' }));
  t.same(
    https({ caFile: 'a', tlsClientCertData: 'b', tlsClientCertKey: 'c' }),
    https({ 'ca.crt': 'a', 'tls.crt': 'b', 'tls.key': 'c' }),
  );
  for (const [transport, texts, problem] of [
    ['http', { password: 'a' }, /unencrypted/],
    ['https', { identity: key }, /nothing for an HTTPS URL/],
    ['https', { bearerToken: 'a\n[core]' }, /characters/],
    ['https', { bearerToken: 'a', password: 'b' }, /both/],
    ['https', { 'tls.crt': 'a' }, /only one/],
    ['https', { password: 'a', insecure: 'true' }, /insecure is not supported/],
    ['https', { githubAppID: '1' }, /githubAppID is not supported/],
    ['ssh', { password: 'a' }, /needs a private key/],
    ['ssh', { identity: key }, /no known_hosts/],
  ] as const)
    t.throws(() => accessFiles(transport, secretData(texts)), fails('InvalidSecret', problem));
});

t.test('git keys: files are read as Windows saves them', async (t) => {
  const readers: [Record<string, string>, (secret: Record<string, string>) => unknown][] = [
    [
      { identity: '-----BEGIN PRIVATE KEY-----\nAAAA\n', known_hosts: 'a\nb\n' },
      (secret) => accessFiles('ssh', secret),
    ],
    [{ password: 'a\n', 'ca.crt': 'b\n' }, (secret) => accessFiles('https', secret)],
    [{ ada: '-----BEGIN PGP PUBLIC KEY BLOCK-----\n', bob: 'ssh-ed25519 AAAA bob\n' }, readSigners],
    [{ key: 'AGE-SECRET-KEY-1A\n' }, readAgeKeys],
  ];
  for (const encoding of ['utf8', 'utf16le'] as const)
    for (const [texts, read] of readers) {
      const saved = Object.entries(texts).map(([key, text]) => [
        key,
        Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, encoding).toString('base64'),
      ]);
      const name = `${Object.keys(texts)} in ${encoding}`;
      t.strictSame(read(Object.fromEntries(saved)), read(secretData(texts)), name);
    }
});

t.test('git keys: a Secret without usable keys is refused, and verifies nothing', async (t) => {
  for (const texts of [{}, { a: '' }, { a: '-----BEGIN OPENSSH PRIVATE KEY-----' }])
    t.throws(() => readSigners(secretData(texts)), fails('InvalidSecret'));
  t.throws(() => readAgeKeys(secretData({ a: 'AGE-PLUGIN-X-1A' })), fails('InvalidSecret'));
});

t.test('git sops: ciphertext is seen in base64, also where lines are folded', async (t) => {
  for (const before of ['', 'a', 'ab']) {
    const encoded = Buffer.from(`${before}ENC[AES256_GCM,data:AAAA`).toString('base64');
    t.ok(hasCiphertext(Buffer.from(encoded)), before);
    t.ok(hasCiphertext(Buffer.from(`${encoded.slice(0, 12)}\n    ${encoded.slice(12)}`)), before);
  }
  t.notOk(hasCiphertext(Buffer.from('ENC[other]')));
});

t.test("git failure: a proxy's password is not quoted", async (t) => {
  const stderr = "fatal: unable to access 'https://a/': Unsupported proxy 'x://ada:private@proxy'";
  const error = new SandboxError({ error: '', limit: undefined, stdout: '', stderr });
  t.match(failureOf(error, LIMITS, {}).problem, /: Unsupported proxy 'x:\/\/proxy'$/);
});
