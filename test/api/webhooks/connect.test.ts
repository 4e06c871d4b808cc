/** Verification of a webhook's certificate whose subject equals its issuer's. */

import 'reflect-metadata';
import { X509Certificate } from 'node:crypto';
import { Extension } from '@peculiar/x509';
import t from 'tap';
import { isSignedByAuthority } from '../../../src/api/webhooks/connect.ts';
import { type Changes, namesakes } from './namesakes.ts';

const constraints = new Extension('2.5.29.30', true, new Uint8Array([0x30, 0]));
const past = new Date(Date.now() - 1_000);
const future = new Date(Date.now() + 60_000);

const table: readonly [claim: string, changes: Changes, trusted: boolean][] = [
  ['signed by an authority of its name', {}, true],
  ['out of date', { notAfter: past }, false],
  ['not valid yet', { notBefore: future }, false],
  ['made for clients', { usage: '1.3.6.1.5.5.7.3.2' }, false],
  ['signed by what is no authority', { isAuthority: false }, false],
  ['signed under constraints of names', { authorityExtensions: [constraints] }, false],
];

for (const [claim, changes, trusted] of table) {
  t.test(`webhook certificates: ${claim} is ${trusted ? '' : 'not '}trusted`, async (t) => {
    const { authority, serving } = await namesakes(changes);
    const certificate = new X509Certificate(serving.certificatePem);
    t.equal(isSignedByAuthority(certificate, authority.certificatePem, Date.now()), trusted);
  });
}

t.test('webhook certificates: only the CA that signed one verifies it', async (t) => {
  const { authority, serving } = await namesakes();
  const certificate = new X509Certificate(serving.certificatePem);
  const other = (await namesakes()).authority.certificatePem;
  t.notOk(isSignedByAuthority(certificate, other, Date.now()), 'a stranger of the same name');
  const both = `${other}\n${authority.certificatePem}`;
  t.ok(isSignedByAuthority(certificate, both, Date.now()), 'one of several authorities');
});
