/** Which Secrets the controller fills, shown with the cluster's CA. */

import { X509Certificate } from 'node:crypto';
import t from 'tap';
import type { KindName } from '../../../../src/client/types.ts';
import {
  encoded,
  textOf,
} from '../../../../src/features/certificates/cluster/common/tls-secret.ts';
import { CERTIFICATE_ISSUERS } from '../../../../src/features/certificates/kinds/certificate-issuer.ts';
import { TLS_CERTIFICATES } from '../../../../src/features/certificates/kinds/tls-certificate.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { createAuthority } from '../../../../src/lib/x509.ts';
import { ingress, issuer } from './objects.ts';
import { startWorld } from './world.ts';

const DAY_MS = 86_400_000;
const OWN_CA = issuer({ clusterCA: {}, domains: ['site.test'] });

t.setTimeout(180_000);

t.test('certificates: the CA issues, renews, and outlives its issuer', async (t) => {
  const world = await startWorld(t);
  await world.create('Ingress', ingress('a/shop', ['shop.site.test']));
  t.has(await world.health('a/shop', 'NoIssuer'), { status: 'False' });
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  const first = await world.leaf('a/shop');
  await world.health('default', 'CAReady');
  const rootPem = world.get(CERTIFICATE_ISSUERS.name, 'default')?.status?.caCertificate ?? '';
  const { publicKey } = new X509Certificate(rootPem);
  t.ok(first.verify(publicKey));
  t.equal(textOf(world.get('Secret', 'a/shop'), 'ca.crt'), rootPem.trim());
  t.strictSame(
    [first.subjectAltName, first.ca, first.keyUsage],
    ['DNS:shop.site.test', false, ['1.3.6.1.5.5.7.3.1']],
  );

  await world.remove(CERTIFICATE_ISSUERS.name, 'default');
  await world.remove('Ingress', 'a/shop');
  await waitUntil('its removal', async () => !world.get(TLS_CERTIFICATES.name, 'a/shop'));
  await world.lead(50 * DAY_MS);
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  await world.create('Ingress', ingress('a/shop', ['shop.site.test']));
  await world.health('a/shop', 'Issued');
  t.equal((await world.leaf('a/shop')).serialNumber, first.serialNumber, 'it is not due yet');

  await world.lead(61 * DAY_MS);
  const second = await world.leaf('a/shop', first);
  t.ok(second.verify(publicKey));
  t.notOk(second.publicKey.equals(first.publicKey), 'with a new key');
  await world.lead(-Date.now());
  await world.health('a/shop', 'ClockNotSet');
  await world.lead();
  t.ok(
    (await world.leaf('a/shop', second)).validFromDate < new Date(),
    'one from the future is replaced',
  );
});

t.test('certificates: a leader whose clock is behind stores no expired one', async (t) => {
  const world = await startWorld(t);
  await world.lead(200 * DAY_MS);
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  await world.create('Ingress', ingress('a/shop', ['shop.site.test']));
  const first = await world.leaf('a/shop');
  await world.lead();
  const second = await world.leaf('a/shop', first);
  t.ok(second.validFromDate < new Date() && second.validToDate >= first.validToDate);

  await world.lead(9000 * DAY_MS);
  const third = await world.leaf('a/shop', second);
  await world.lead();
  const { validToDate } = await world.leaf('a/shop', third);
  t.ok(validToDate.getTime() < Date.now() + 824 * DAY_MS, 'nor one that is too long for clients');
});

t.test('certificates: an issuer whose CA has expired is not healthy', async (t) => {
  const world = await startWorld(t);
  const { certificatePem, keyPem } = await createAuthority({ lifetimeMs: DAY_MS });
  await world.create('Secret', {
    metadata: { namespace: 'kube-system', name: 'skein-ca-default' },
    stringData: { 'tls.crt': certificatePem, 'tls.key': keyPem },
  });
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  await world.health('default', 'CAReady');
  await world.lead(2 * DAY_MS);
  t.has(await world.health('default', 'CAExpired'), { status: 'False' });
});

t.test('certificates: one is issued soon after the clock is set', async (t) => {
  const world = await startWorld(t);
  const clock = await world.lead(-Date.now());
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  await world.health('default', 'CAReady');
  await world.create('Ingress', ingress('a/shop', ['shop.site.test']));
  await world.health('a/shop', 'ClockNotSet');
  clock.nowMs = Date.now;
  t.ok(await world.leaf('a/shop'));
});

t.test("certificates: a user's Secret is never overwritten", async (t) => {
  const world = await startWorld(t);
  const { certificatePem, keyPem } = await createAuthority();
  const data = encoded({ 'tls.crt': certificatePem, 'tls.key': keyPem });
  await world.create('Secret', { metadata: { namespace: 'a', name: 'shop' }, data });
  await world.create('Ingress', ingress('a/shop', ['shop.site.test']));
  t.has(
    await world.health('a/shop', 'ForeignSecret'),
    { status: 'True' },
    'no problem without an issuer',
  );
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  await waitUntil(
    'the problem',
    async () => (await world.health('a/shop', 'ForeignSecret')).status === 'False',
  );
  t.strictSame(world.get('Secret', 'a/shop')?.data, data);
  await world.remove('Secret', 'a/shop');
  await world.health('a/shop', 'Issued');
  await world.patch('Secret', 'a/shop', { data });
  await world.health('a/shop', 'ForeignSecret');
  t.has(world.get('Secret', 'a/shop')?.data, data, 'nor what a user puts into ours');
});

t.test('certificates: hosts of other namespaces and domains are left out', async (t) => {
  const world = await startWorld(t);
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  await world.create('Ingress', ingress('a/shop', ['shop.site.test', 'offsite.test']));
  await world.create('Ingress', ingress('b/blog', ['shop.site.test', 'blog.site.test']));
  t.match(await world.health('a/shop', 'HostRefused'), {
    message: /^offsite.test .* spec.domains/,
  });
  t.match(await world.health('b/blog', 'HostRefused'), { message: /belongs to the namespace a/ });
  t.equal((await world.leaf('a/shop')).subjectAltName, 'DNS:shop.site.test');
  const alone = await world.leaf('b/blog');
  t.equal(alone.subjectAltName, 'DNS:blog.site.test');
  await world.patch('Ingress', 'a/shop', {
    metadata: { annotations: { 'skein.io/share-with': 'b' } },
  });
  t.equal(
    (await world.leaf('b/blog', alone)).subjectAltName,
    'DNS:blog.site.test, DNS:shop.site.test',
  );
  await world.patch(CERTIFICATE_ISSUERS.name, 'default', { spec: { namespaces: ['a'] } });
  await world.create('Ingress', ingress('b/wiki', ['wiki.site.test']));
  t.match(await world.health('b/wiki', 'HostRefused'), { message: /spec.namespaces/ });
  t.notOk(world.get('Secret', 'b/wiki'));
});

t.test('certificates: what cert-manager is asked for is left to it', async (t) => {
  const world = await startWorld(t);
  await world.create(CERTIFICATE_ISSUERS.name, OWN_CA);
  const isLeft = async (name: string, message: RegExp, annotations = {}) => {
    await world.create('Ingress', ingress(`a/${name}`, [`${name}.site.test`], annotations));
    t.match(await world.health(`a/${name}`, 'LeftToCertManager'), { status: 'True', message });
    t.notOk(world.get('Secret', `a/${name}`));
  };
  await isLeft('annotated', /cluster-issuer/, { 'cert-manager.io/cluster-issuer': 'theirs' });

  const schema = {
    openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true },
  };
  const theirs = 'certificates.cert-manager.io' as KindName;
  await world.create('CustomResourceDefinition', {
    metadata: { name: theirs },
    spec: {
      group: 'cert-manager.io',
      scope: 'Namespaced',
      names: { kind: 'Certificate', plural: 'certificates' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  const metadata = { namespace: 'a', name: 'theirs' };
  await world.create(theirs, {
    apiVersion: 'cert-manager.io/v1',
    kind: 'Certificate',
    metadata,
    spec: { secretName: 'named' },
  });
  await isLeft('named', /Certificate theirs/);

  const labels = { app: 'cert-manager' };
  const containers = [{ name: 'main', image: 'test', args: ['--default-issuer-name=theirs'] }];
  const template = { metadata: { labels }, spec: { serviceAccountName: 'theirs', containers } };
  await world.create('Deployment', {
    metadata,
    spec: { selector: { matchLabels: labels }, template },
  });
  await world.create('Ingress', ingress('b/shop', ['shop.site.test']));
  t.ok(await world.leaf('b/shop'), "a tenant's Deployment alone stops nothing");
  const name = 'cert-manager-controller-ingress-shim';
  await world.create('ClusterRoleBinding', {
    metadata: { name },
    roleRef: { kind: 'ClusterRole', name },
    subjects: [{ kind: 'ServiceAccount', ...metadata }],
  });
  await isLeft('defaulted', /--default-issuer-name/);
});

t.test('certificates: bad issuers are refused, and bad Secrets named', async (t) => {
  const world = await startWorld(t);
  const server = 'https://127.0.0.1:1/dir';
  for (const [spec, message] of [
    [{}, /set either acme or clusterCA/],
    [{ clusterCA: {} }, /set domains/],
    [{ clusterCA: {}, domains: ['*.site.test'] }, /spec.domains\[0\]/],
    [{ acme: { server: 'http://127.0.0.1:1/dir' } }, /https:\/\/ URL/],
    [{ acme: { server, caBundle: 'LS0t' } }, /not encoded in base64/],
    [{ acme: { server, email: 'nobody' } }, /spec.acme.email/],
  ] as const)
    await t.rejects(world.create(CERTIFICATE_ISSUERS.name, issuer(spec)), message);
  await world.create('Secret', {
    metadata: { namespace: 'kube-system', name: 'dns' },
    stringData: { 'tsig-secret': 'hush!' },
  });
  await world.create(
    CERTIFICATE_ISSUERS.name,
    issuer({ acme: { server, dns01: { secretName: 'dns' } } }),
  );
  await world.create('Ingress', ingress('a/shop', ['shop.site.test']));
  const { message } = await world.health('a/shop', 'IssuerNotReady');
  t.match(message, /kube-system\/dns has no valid server.*no valid tsig-secret/);
  t.notMatch(message, 'hush');
});
