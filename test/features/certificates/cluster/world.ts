/** The controller on the API in memory, with the machine's time: signatures and TLS need that. */

import { X509Certificate } from 'node:crypto';
import type { Test } from 'tap';
import { CLUSTER_FENCE } from '../../../../agents/cluster/common/controller.ts';
import { parseKey } from '../../../../src/client/keys.ts';
import type { KindMap, KindName } from '../../../../src/client/types.ts';
import { textOf } from '../../../../src/features/certificates/cluster/common/tls-secret.ts';
import { createTlsCertificatesController } from '../../../../src/features/certificates/cluster/tls-certificates-controller.ts';
import { CERTIFICATE_ISSUERS } from '../../../../src/features/certificates/kinds/certificate-issuer.ts';
import {
  TLS_CERTIFICATES,
  type TlsCertificate,
} from '../../../../src/features/certificates/kinds/tls-certificate.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { type Clock, systemClock } from '../../../../src/lib/clock.ts';
import { silentLogger as logger } from '../../../../src/lib/logger.ts';
import { findCondition } from '../../../../src/resources/common/conditions.ts';
import { TestCluster } from '../../../agents/cluster/support.ts';

/** Has the namespaces a and b, and a leader. */
export async function startWorld(t: Test) {
  const cluster = await TestCluster.start({ namespaces: ['a', 'b', 'default', 'kube-system'] });
  const { client, random } = cluster;
  // The API's own timers are virtual.
  const ticks = setInterval(() => cluster.clock.advance(5), 5);
  t.teardown(() => cluster.stop().finally(() => clearInterval(ticks)));
  await cluster.apply([CERTIFICATE_ISSUERS.definition(), TLS_CERTIFICATES.definition()]);
  const annotations = { 'ingressclass.kubernetes.io/is-default-class': 'true' };
  await client.create('IngressClass', {
    metadata: { name: 'skein', annotations },
    spec: { controller: 'skein.io/ingress' },
  });
  let leadership = new AbortController();
  const get = <K extends KindName>(kind: K, key: string) =>
    client.informer(kind).get(parseKey(key));
  const world = {
    client,
    get,
    create: (kind: KindName, object: object) => client.create(kind, object as KindMap[KindName]),
    remove: (kind: KindName, key: string) => client.delete(kind, parseKey(key)),
    patch: (kind: KindName, key: string, body: object) =>
      client.patch(
        kind,
        parseKey(key),
        { type: 'merge', body },
        'status' in body ? { subresource: 'status' } : {},
      ),
    status: (key: string) => get(TLS_CERTIFICATES.name, key)?.status ?? {},
    /** Ends the present leadership, and begins one whose wall clock is ahead by `offsetMs`. */
    async lead(offsetMs = 0): Promise<Clock> {
      leadership.abort();
      leadership = new AbortController();
      const scope = { term: ++cluster.term, signal: leadership.signal };
      await cluster.store.claimFence(CLUSTER_FENCE, scope.term);
      const clock: Clock = { ...systemClock, nowMs: () => Date.now() + offsetMs };
      const controller = createTlsCertificatesController({ client, clock, logger, random });
      cluster.system.spawn(controller.behaviour(scope), { name: `tls-${scope.term}` });
      return clock;
    },
    /** Waits for this reason of Healthy, of a certificate or, without a namespace, of an issuer. */
    health: (key: string, reason: string) =>
      waitUntil(`${reason} of ${key}`, async () => {
        const object = (get(
          key.includes('/') ? TLS_CERTIFICATES.name : CERTIFICATE_ISSUERS.name,
          key,
        ) ?? {}) as TlsCertificate;
        const condition = findCondition(object, 'Healthy');
        if (condition?.reason === reason) return condition;
        throw new Error(JSON.stringify(object.status));
      }),
    /** Waits until the Secret has a certificate other than `old`. */
    leaf: (key: string, old?: X509Certificate) =>
      waitUntil(`a certificate in ${key}`, async (): Promise<X509Certificate> => {
        const pem = textOf(get('Secret', key), 'tls.crt');
        const leaf = pem && new X509Certificate(pem);
        if (leaf && leaf.serialNumber !== old?.serialNumber) return leaf;
        throw new Error(JSON.stringify(world.status(key)));
      }),
  };
  await world.lead();
  return world;
}
