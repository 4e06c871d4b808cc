/** What the API accepts of pod certificates from a pod's author, a node and a signer. */

import t, { type Test } from 'tap';
import { createAuthority } from '../../../src/lib/x509.ts';
import { certificateRequest } from '../../support/certificate-request.ts';
import { answer, issued, SIGNER } from '../../support/pod-signer.ts';
import { type Answer, startServer } from '../http/harness.ts';
import { CERTIFICATE, REQUEST, SAMPLES, STUB_REQUEST } from '../http/samples.ts';

const REQUESTS = '/apis/certificates.k8s.io/v1/namespaces/default/podcertificaterequests';
const PODS = '/api/v1/namespaces/default/pods';
const RBAC = '/apis/rbac.authorization.k8s.io/v1';
const MERGE = { method: 'PATCH', headers: { 'Content-Type': 'application/merge-patch+json' } };
const SOURCE = { signerName: SIGNER, keyType: 'ED25519', keyPath: 'key' };
const { spec: SPEC } = SAMPLES['PodCertificateRequest'] as { readonly spec: object };
/** Made by OpenSSL, with a key of 1024 bits. */
const WEAK_REQUEST =
  'MIIBPzCBqQIBADAAMIGfMA0GCSqGSIb3DQEBAQUAA4GNADCBiQKBgQDBbjoEDGPwM27/l5tBwdOZWq2/KpPs+9awjIlPWfFGJX0NhkSn5eExz5wZW7oOGJljLLNLMm3AFzUc8O3GUB7jA5VQeoz88B3KLHvLEFsy7+cncC7XPae41E1kR2hfY0gZ4TqUfcN3nXK96qH86ffzzpr2PXpcj8l50FbHIQ7KBQIDAQABoAAwDQYJKoZIhvcNAQELBQADgYEASfRWXRzXTfAAZrACSFEHySst3BmsGx30k+hqorRA/YhIQ/xI23ZQsz+Ic/eEKAk3UiopmUFjin/1EARwTn03sHuObj0csmOOvrinoSQgD/svuLAnpxJdNkP3lYfnJwYpjyEP+ycgxDR/f1Nsi9f4jnIGrAkK8kaGmIjMeh5Pwvw=';
const authority = await createAuthority();

const podWith = (name: string, ...sources: object[]) => ({
  metadata: { name },
  spec: {
    nodeName: name,
    containers: [{ name: 'main', image: 'app' }],
    volumes: [{ name: 'v', projected: { sources } }],
  },
});

function refused(t: Test, { code, body }: Answer, expected: number, text: string): void {
  t.strictSame([code, body.message?.includes(text) ? text : body.message], [expected, text]);
}

t.test('podCertificate: a pod with a bad projection is refused', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const post = (...sources: object[]) =>
    server.ask(PODS, { method: 'POST', body: podWith('a', ...sources) });
  const cases: [object, string][] = [
    [{ maxExpirationSeconds: 3599 }, 'if provided, maxExpirationSeconds must be >= 3600'],
    [{ maxExpirationSeconds: 0 }, 'must be >= 3600'],
    [{ maxExpirationSeconds: 7862401 }, 'if provided, maxExpirationSeconds must be <= 7862400'],
    [{ maxExpirationSeconds: 86401, signerName: 'kubernetes.io/a' }, 'must be <= 86400'],
    [{ signerName: 'plain' }, 'must be a fully qualified domain and path'],
    [{ keyType: 'RSA2048' }, 'keyType: Unsupported value: "RSA2048"'],
    [{ keyPath: '' }, 'specify at least one of credentialBundlePath'],
    [{ keyPath: '../key' }, "must not contain '..'"],
    [{ certificateChainPath: 'key' }, 'conflicting duplicate paths'],
    [{ userAnnotations: { plain: 'a' } }, 'must be a domain-prefixed key'],
  ];
  for (const [change, text] of cases) {
    refused(t, await post({ podCertificate: { ...SOURCE, ...change } }), 422, text);
  }
  refused(t, await post({ clusterTrustBundle: { name: 'a', path: '../ca' } }), 422, "contain '..'");
  const accepted = await post(
    { podCertificate: { ...SOURCE, maxExpirationSeconds: 7862400 } },
    { clusterTrustBundle: { name: 'a', signerName: SIGNER, path: 'ca' } },
  );
  t.equal(accepted.code, 201);
  t.match(`${accepted.headers['warning']}`, 'signerName and labelSelector are ignored');
});

t.test('requests: the spec is checked once, and never changes', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const metadata = { name: 'a' };
  const forged = Buffer.from(STUB_REQUEST, 'base64');
  forged.writeUInt8(forged.readUInt8(forged.length - 1) ^ 1, forged.length - 1);
  const cases: [object, string][] = [
    [{ podUID: '' }, 'spec.podUID: Invalid value: "": must not be empty'],
    [{ nodeName: 'A' }, 'spec.nodeName: Invalid value: "A"'],
    [{ maxExpirationSeconds: 60 }, 'must be in the range [3600, 7862400]'],
    [{ stubPKCS10Request: btoa(REQUEST) }, 'must be a valid PKCS#10 CSR'],
    [{ stubPKCS10Request: forged.toString('base64') }, 'invalid signature'],
    [{ stubPKCS10Request: WEAK_REQUEST }, 'RSA keys must have modulus size 3072 or 4096'],
  ];
  for (const [change, text] of cases) {
    const body = { metadata, spec: { ...SPEC, ...change } };
    refused(t, await server.ask(REQUESTS, { method: 'POST', body }), 422, text);
  }
  const { body } = await server.create(REQUESTS, { metadata, spec: SPEC });
  t.equal(body.spec.maxExpirationSeconds, 86400);
  const change = { ...MERGE, body: { spec: { podName: 'b' } } };
  refused(t, await server.ask(`${REQUESTS}/a`, change), 422, 'field is immutable');
});

t.test('requests: a signer answers once, with a certificate that fits', async (t) => {
  const server = await startServer(t);
  await server.createNamespace();
  const { body: request } = await server.create(REQUESTS, { metadata: { name: 'a' }, spec: SPEC });
  const nowMs = Date.now();
  const good = await issued(authority, request, nowMs);
  const issuedFor = (spec: object) =>
    issued(authority, { ...request, spec: { ...request.spec, ...spec } }, nowMs);
  const otherKey = atob(await certificateRequest({ name: 'other' }));
  const cases: [object, string][] = [
    [{ conditions: [] }, 'status is immutable unless transitioning'],
    [{ conditions: [answer('Approved', nowMs)] }, 'Unsupported value: "Approved"'],
    [{ conditions: [answer('Issued', nowMs), answer('Denied', nowMs)] }, 'at most one condition'],
    [{ conditions: [answer('Denied', nowMs)] }, 'non-condition status fields must be empty'],
    [{ certificateChain: 'words' }, 'must contain at least one certificate'],
    [{ certificateChain: `${good.certificateChain}\n${REQUEST}` }, 'entirely of CERTIFICATE'],
    [await issuedFor({ stubPKCS10Request: otherKey }), 'not issued to the requested public key'],
    [await issuedFor({ maxExpirationSeconds: 3000 }), 'lifetime must be >= 1 hour'],
    [await issuedFor({ maxExpirationSeconds: 86401 }), '<= spec.maxExpirationSeconds (86400)'],
    [await issued(authority, request, nowMs - 360_000), 'within 5 minutes'],
    [{ notAfter: good.notBefore }, 'must be set to the NotAfter time'],
    [{ beginRefreshAt: null }, 'status.beginRefreshAt: Required value'],
    [{ beginRefreshAt: good.notBefore }, 'at least 10 minutes after status.notBefore'],
    [{ beginRefreshAt: good.notAfter }, 'at least 10 minutes before status.notAfter'],
  ];
  const as = await server.user('signer', []);
  const write = (change: object) =>
    server.ask(`${REQUESTS}/a/status`, { ...MERGE, as, body: { status: { ...good, ...change } } });
  const grant = async (name: string, rule: object) => {
    const rules = [{ apiGroups: ['certificates.k8s.io'], ...rule }];
    await server.create(`${RBAC}/clusterroles`, { metadata: { name }, rules });
    const binding = {
      roleRef: { kind: 'ClusterRole', name },
      subjects: [{ kind: 'User', name: 'signer' }],
    };
    await server.create(`${RBAC}/clusterrolebindings`, { metadata: { name }, ...binding });
  };
  await grant('status', { resources: ['podcertificaterequests/status'], verbs: ['patch'] });
  await grant('other', {
    resources: ['signers'],
    resourceNames: ['other.example/*'],
    verbs: ['sign'],
  });
  refused(t, await write({}), 422, 'User "signer" is not permitted to "sign" for signer');
  await grant('own', { resources: ['signers'], resourceNames: [SIGNER], verbs: ['sign'] });
  for (const [change, text] of cases) refused(t, await write(change), 422, text);
  t.equal(
    (await write({ certificateChain: `${good.certificateChain}\n${CERTIFICATE}` })).code,
    200,
  );
  refused(t, await write({}), 422, 'immutable after PodCertificateRequest is issued');
});

t.test(
  "requests: a node asks only for its own pods' signers, and reads only its own",
  async (t) => {
    const server = await startServer(t);
    await server.createNamespace();
    const account = (await server.ask('/api/v1/namespaces/default/serviceaccounts/default')).body;
    const specOf = async (name: string) => ({
      ...SPEC,
      nodeName: name,
      podName: name,
      serviceAccountUID: account.metadata.uid,
      nodeUID: (await server.create('/api/v1/nodes', { metadata: { name } })).body.metadata.uid,
      podUID: (await server.create(PODS, podWith(name, { podCertificate: SOURCE }))).body.metadata
        .uid,
    });
    const [own, other] = [await specOf('a'), await specOf('b')];
    const as = await server.user('system:node:a', ['system:nodes']);
    const post = (change: object) =>
      server.ask(REQUESTS, {
        as,
        method: 'POST',
        body: { metadata: { name: 'a' }, spec: { ...own, ...change } },
      });
    const cases: [object, string][] = [
      [other, 'which is not the requesting node "a"'],
      [{ podName: 'b', podUID: other.podUID }, 'pod "default/b" is not running on node "a"'],
      [{ podUID: other.podUID }, 'names pod "a" with UID'],
      [{ nodeUID: other.nodeUID }, 'names node "a" with UID'],
      [{ serviceAccountUID: 'x' }, 'names service account "default" with UID'],
      [{ serviceAccountName: 'admin' }, 'differs from running pod ("default")'],
      [{ signerName: 'example.com/other' }, 'does not mount a podCertificate projected volume'],
    ];
    for (const [change, text] of cases) refused(t, await post(change), 403, text);
    t.equal((await post({})).code, 201);
    await server.create(REQUESTS, { metadata: { name: 'b' }, spec: other });
    const reads = [
      '/a',
      '?fieldSelector=spec.nodeName=a',
      '/b',
      '',
      '?fieldSelector=metadata.name=a',
    ];
    const codes = reads.map(async (path) => (await server.ask(REQUESTS + path, { as })).code);
    t.strictSame(await Promise.all(codes), [200, 200, 403, 403, 403]);
    const status = { conditions: [answer('Denied', Date.now())] };
    t.equal(
      (await server.ask(`${REQUESTS}/a/status`, { ...MERGE, as, body: { status } })).code,
      403,
    );
  },
);
