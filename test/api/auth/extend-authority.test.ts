import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import t from 'tap';
import { maybeExtendAuthority } from '../../../src/api/auth/extend-authority.ts';
import { createAuthority, issueClient, issueServing } from '../../../src/api/auth/pki.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

/** As release 0.3.0 made it. */
const formerAuthority = (atMs: number) =>
  createAuthority({ clock: new VirtualClock(atMs), lifetimeMs: 3650 * 86_400_000 });

t.test('pki: a CA of 1970 is extended, to the same bytes on every member', async (t) => {
  const ended = await formerAuthority(0);
  const certificatePem = await maybeExtendAuthority(ended);
  t.equal(await maybeExtendAuthority(ended), certificatePem);
  t.equal(await maybeExtendAuthority({ ...ended, certificatePem }), certificatePem, 'only once');
  const extended = new X509Certificate(certificatePem);
  t.ok(extended.verify(extended.publicKey));
  const early = await issueClient(ended, { name: 'a', groups: [] }, { clock: new VirtualClock(0) });
  t.ok(new X509Certificate(early.certificatePem).checkIssued(extended));

  const serving = await issueServing(
    { ...ended, certificatePem },
    { nodeName: 'n', addresses: [] },
  );
  const server = createServer({ cert: serving.certificatePem, key: serving.keyPem });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  const handshake = (ca: string) => {
    const socket = connect({ host: '127.0.0.1', port: (server.address() as AddressInfo).port, ca });
    return once(socket, 'secureConnect').finally(() => socket.destroy());
  };
  await t.resolves(handshake(certificatePem));
  await t.rejects(handshake(ended.certificatePem), { code: 'CERT_HAS_EXPIRED' });
});

t.test('pki: a CA of a right clock stays as it is', async (t) => {
  for (const authority of [await formerAuthority(Date.UTC(2026, 11)), await createAuthority()]) {
    t.equal(await maybeExtendAuthority(authority), authority.certificatePem);
  }
});
