/** Certificate requests from their making to their end, with the cluster's real authority. */

import { X509Certificate } from 'node:crypto';
import t, { type Test } from 'tap';
import type { Authorizer } from '../../../../src/api/auth/authorizer.ts';
import { createAuthority } from '../../../../src/api/auth/pki.ts';
import { certificateSigner } from '../../../../src/node/serving/certificates.ts';
import type { CertificateSigningRequest } from '../../../../src/resources/generated/kinds.ts';
import { certificateRequest } from '../../../support/certificate-request.ts';
import { TestCluster } from '../support.ts';

const CLIENT = 'kubernetes.io/kube-apiserver-client';
const HOUR_MS = 3_600_000;

async function start(t: Test, permitted: readonly string[] = []) {
  const authority = await createAuthority();
  const file = { caCertificatePem: authority.certificatePem, caKeyPem: authority.keyPem };
  const authorizer: Authorizer = {
    authorize: ({ user, subresource = '' }: { user: { name: string }; subresource?: string }) => ({
      allowed: permitted.includes(`${user.name} ${subresource}`),
      reason: '',
    }),
    rulesOf: () => ({ resourceRules: [], nonResourceRules: [] }),
  };
  const agents = { certificateSigner: certificateSigner(() => file, authorizer) };
  const cluster = await TestCluster.start({ agents });
  t.teardown(() => cluster.stop());
  await cluster.lead('certificates');
  const { client } = cluster;
  const get = (name: string) => client.informer('CertificateSigningRequest').get({ name });
  const ask = (name: string, request: string, spec: object, user = 'ann') =>
    client.as(user, ['system:authenticated']).create('CertificateSigningRequest', {
      metadata: { name },
      spec: { request, signerName: CLIENT, usages: ['client auth'], ...spec },
    });
  const decide = (name: string, type: 'Approved' | 'Denied') =>
    client.patch(
      'CertificateSigningRequest',
      { name },
      { type: 'merge', body: { status: { conditions: [{ type, status: 'True', reason: 'x' }] } } },
      { subresource: 'approval' },
    );
  const conditionOf = (request: CertificateSigningRequest | undefined, type: string) =>
    request?.status?.conditions?.find((one) => one.type === type);
  return { cluster, authority, get, ask, decide, conditionOf };
}

t.test('certificates: approved requests are signed, for the requested time', async (t) => {
  const { cluster, authority, get, ask, decide } = await start(t);
  const request = await certificateRequest({ name: 'ann', groups: ['dev'] });
  await ask('ann', request, { expirationSeconds: 7200 });
  await cluster.pass(100);
  t.equal(get('ann')?.status?.certificate, undefined, 'nothing before the approval');
  await decide('ann', 'Approved');
  await cluster.until('the certificate', () => get('ann')?.status?.certificate !== undefined);
  const pem = Buffer.from(get('ann')?.status?.certificate ?? '', 'base64');
  const certificate = new X509Certificate(pem);
  t.ok(certificate.verify(new X509Certificate(authority.certificatePem).publicKey));
  t.match(certificate.subject, /O=dev\nCN=ann/);
  t.ok(Math.abs(Date.parse(certificate.validTo) - Date.now() - 2 * HOUR_MS) < 60_000);
  t.notOk(certificate.ca);
});

t.test(
  'certificates: backdated by five minutes, which only a long lifetime includes',
  async (t) => {
    const { cluster, get, ask, decide } = await start(t);
    const request = await certificateRequest({ name: 'ann' });
    for (const [hours, minutes] of [
      [1, 65],
      [8, 480],
    ] as const) {
      const name = `for-${hours}`;
      await ask(name, request, { expirationSeconds: hours * 3600 });
      await decide(name, 'Approved');
      await cluster.until(name, () => get(name)?.status?.certificate !== undefined);
      const pem = Buffer.from(get(name)?.status?.certificate ?? '', 'base64');
      const { validFrom, validTo } = new X509Certificate(pem);
      t.equal((Date.parse(validTo) - Date.parse(validFrom)) / 60_000, minutes);
    }
  },
);

t.test('certificates: a request that is approved late waits a day for its signer', async (t) => {
  const { cluster, get, ask, decide } = await start(t);
  await ask('late', await certificateRequest({ name: 'ann' }), { signerName: 'example.com/slow' });
  cluster.clock.advance(23 * HOUR_MS);
  await decide('late', 'Approved');
  await cluster.pass(20);
  cluster.clock.advance(2 * HOUR_MS);
  await cluster.pass(100);
  t.ok(get('late'));
});

t.test(
  'certificates: a request that violates the signer’s rules gets the condition Failed',
  async (t) => {
    const { cluster, get, ask, decide, conditionOf } = await start(t);
    const serving = 'kubernetes.io/kubelet-serving';
    const node = { name: 'system:node:n1', groups: ['system:nodes'] };
    const names = [{ type: 'dns' as const, value: 'n1' }];
    const table: readonly (readonly [string, string, object, RegExp | undefined])[] = [
      ['usage', await certificateRequest(node), { usages: ['server auth'] }, /invalid usage/],
      [
        'names',
        await certificateRequest(node),
        { signerName: serving },
        /subjectAltName is required/,
      ],
      [
        'group',
        await certificateRequest({ name: 'system:node:n1' }, names),
        { signerName: serving, usages: ['server auth'] },
        /organization is not system:nodes/,
      ],
      [
        'good',
        await certificateRequest(node, names),
        { signerName: serving, usages: ['server auth', 'digital signature'] },
        undefined,
      ],
    ];
    for (const [name, request, spec, why] of table) {
      await ask(name, request, spec);
      await decide(name, 'Approved');
      const settled = () =>
        conditionOf(get(name), 'Failed') !== undefined ||
        get(name)?.status?.certificate !== undefined;
      await cluster.until(name, settled);
      const message = conditionOf(get(name), 'Failed')?.message;
      if (why === undefined) t.equal(message, undefined, name);
      else t.match(message, why, name);
    }
  },
);

t.test('certificates: requests of nodes are approved automatically with permission', async (t) => {
  const permitted = [
    'system:node:n1 selfnodeclient',
    'system:bootstrap:x nodeclient',
    'ann nodeclient',
  ];
  const { cluster, get, ask, conditionOf } = await start(t, permitted);
  const spec = { signerName: `${CLIENT}-kubelet` };
  const request = await certificateRequest({ name: 'system:node:n1', groups: ['system:nodes'] });
  await ask('self', request, spec, 'system:node:n1');
  await ask('bootstrap', request, spec, 'system:bootstrap:x');
  await ask('other', request, spec, 'system:node:n2');
  await ask('person', request, {}, 'ann');
  for (const name of ['self', 'bootstrap']) {
    await cluster.until(name, () => get(name)?.status?.certificate !== undefined);
  }
  t.equal(conditionOf(get('other'), 'Approved'), undefined);
  t.equal(conditionOf(get('person'), 'Approved'), undefined, 'not by another signer');
});

t.test(
  'certificates: completed requests are deleted after an hour, pending ones after a day',
  async (t) => {
    const { cluster, get, ask, decide } = await start(t);
    const request = await certificateRequest({ name: 'ann' });
    await ask('denied', request, {});
    await ask('forgotten', request, {});
    await decide('denied', 'Denied');
    cluster.clock.advance(HOUR_MS + 60_000);
    await cluster.until('the denied one is gone', () => get('denied') === undefined);
    t.ok(get('forgotten'));
    for (let hour = 0; hour < 24; hour++) {
      cluster.clock.advance(HOUR_MS);
      await cluster.pass(20);
    }
    await cluster.until('both are gone', () => get('forgotten') === undefined);
  },
);
