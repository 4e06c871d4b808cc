/** Obtains a certificate when one is due, stores it, and records what went wrong. */

import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';
import type { Secret } from '../../../../agents/common/kinds.ts';
import type { SecretRequest } from '../../../../agents/common/routing/issuance/secret-requests.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import { issueForServer } from '../../../lib/x509.ts';
import type { CertificateIssuer } from '../kinds/certificate-issuer.ts';
import type { TlsCertificate } from '../kinds/tls-certificate.ts';
import { changeRecords } from './acme/dns-records.ts';
import type { OrderContext } from './acme/order.ts';
import { deleteOrderKey } from './acme/order-key.ts';
import { afterFault, Fault, faultOf, pauseOf, remainingMs } from './common/faults.ts';
import { type IssuerSetup, zoneOf } from './common/issuer-setup.ts';
import { digestOf, type Issued, secretWith, storedIn } from './common/tls-secret.ts';
import { type Tracked, trackIssuer } from './common/tracked.ts';
import { covers, dueInMs, namesToOrder } from './decide-certificate.ts';

/** What the routing translation says of one Secret. */
export type Demand = Pick<OrderContext, 'httpServiceOf'> & {
  /** The oldest first, which chooses the issuer. */
  readonly requests: readonly SecretRequest[];
};

/** One reconciliation of a certificate. */
export type Work = ControllerContext &
  Demand & {
    readonly certificate: Tracked<TlsCertificate>;
    readonly issuer: CertificateIssuer | undefined;
    readonly setup: IssuerSetup | undefined;
    /** As it was when it was found to be ours, so that a write after somebody else's fails. */
    readonly secret: Secret | undefined;
  };

type Filling = Work & { readonly setup: IssuerSetup };

const CA_LIFETIME_MS = 90 * 86_400_000;
/** Apple's clients refuse more than 825 days. */
const CA_LIFETIME_MS_MAX = 820 * 86_400_000;
/** Without this pause the first check of the proxies would always fail, and blame a node. */
const PREPARING_MS = 1_500;
const PREPARING = { reason: 'Ordering', message: 'The proxies are preparing to answer challenges' };
const NO_FAULTS = {
  errors: undefined,
  failedOrders: undefined,
  lastFailure: undefined,
  pause: undefined,
};

/** Takes the step that is due, if any. Resolves with the time until the next. */
export async function keepFilled(work: Filling): Promise<number> {
  const { certificate, clock, random, setup } = work;
  const { hosts, issuer } = certificate.object.spec;
  const stored = storedIn(work.secret);
  await noteChanges(work, stored?.digest);
  const dueMs = dueInMs(stored, { hosts, setup, nowMs: clock.nowMs() });
  if (dueMs > 0) {
    await dropOrder(work);
    await certificate.save(NO_FAULTS);
    return dueMs;
  }
  const before = certificate.status;
  try {
    const issued = remainingMs(before.pause, clock.nowMs()) === 0 && (await obtain(work));
    if (issued) await store(work, issued);
  } catch (error) {
    const fault = faultOf(error);
    const {
      reason,
      message,
      options: { endsOrder },
    } = fault;
    await certificate.save({
      ...afterFault(before, fault, { nowMs: clock.nowMs(), random }),
      ...(endsOrder && { lastFailure: { reason, message } }),
    });
    if (endsOrder) await dropOrder(work);
    if (reason === 'AccountLost') await trackIssuer(work, issuer)?.save({ account: undefined });
  }
  return remainingMs(certificate.status.pause, clock.nowMs());
}

/** A change of the hosts or the server drops the order. That, or a deleted Secret, costs budget again. */
async function noteChanges(work: Filling, certificateDigest: string | undefined): Promise<void> {
  const { certificate, setup } = work;
  const { hosts } = certificate.object.spec;
  const acme = setup.kind === 'acme' ? setup : undefined;
  const byHttp = namesToOrder(hosts).filter((host) => acme && !zoneOf(acme, host));
  const http01 =
    acme && byHttp.length > 0 ? { thumbprint: acme.thumbprint, hosts: byHttp } : undefined;
  const requestDigest = digestOf(hosts, byHttp, setup.identity, acme?.thumbprint);
  const isNew = requestDigest !== certificate.status.requestDigest;
  const isRenewal = !isNew && certificateDigest === certificate.status.certificateDigest;
  if (isNew) await dropOrder(work);
  const pause = http01 && pauseOf(PREPARING, work.clock.nowMs(), PREPARING_MS);
  await certificate.save({
    ...(isNew && { ...NO_FAULTS, pause }),
    ...(!isRenewal && { isCounted: undefined }),
    requestDigest,
    certificateDigest,
    http01,
  });
}

async function obtain(work: Filling): Promise<Issued | undefined> {
  const { certificate, clock, setup } = work;
  if (setup.kind === 'acme') {
    const { advanceOrder } = await import('./acme/order.ts');
    const pair = await advanceOrder({ ...work, setup });
    return pair && { ...pair, issuedBy: setup.identity };
  }
  // A host may be too long for a common name, which clients do not read.
  const server = { commonName: 'Skein application', names: certificate.object.spec.hosts };
  // It ends no earlier than the old one: by a clock that is behind, it could have expired already.
  const leftMs = (storedIn(work.secret)?.notAfterMs ?? 0) - clock.nowMs();
  const lifetimeMs = Math.min(CA_LIFETIME_MS_MAX, Math.max(CA_LIFETIME_MS, leftMs));
  const pair = await issueForServer(setup.authority, server, { lifetimeMs, clock });
  return { ...pair, issuedBy: setup.identity, authorityPem: setup.authority.certificatePem };
}

async function store(work: Work, issued: Issued): Promise<void> {
  const { certificate, client, clock, events, secret } = work;
  const { metadata, spec } = certificate.object;
  const stored = storedIn(secretWith(metadata, issued));
  if (!covers(stored, spec.hosts))
    throw new Fault(
      'OrderFailed',
      "The certificate does not fit the hosts or the key; ask the server's operator",
      { endsOrder: true },
    );
  await client[secret ? 'update' : 'create']('Secret', secretWith(metadata, issued, secret));
  const message = `Secret ${metadata.name} has a new certificate, valid until ${isoSeconds(stored.notAfterMs)}`;
  for (const object of new Set(work.requests.map((one) => one.object)))
    events.event(object, 'Normal', 'CertificateIssued', message);
  const isDue = stored.renewAtMs <= clock.nowMs();
  await certificate.save({ certificateDigest: stored.digest, ...(!isDue && NO_FAULTS) });
  // The first may just have been fetched late. Further ones would use up the server's limit on duplicates.
  const isRepeated = certificate.status.lastFailure?.reason === 'ClockAhead';
  if (isDue)
    throw new Fault(
      'ClockAhead',
      "The new certificate is due for renewal already; check the leader's clock",
      { endsOrder: true, retryAfterMs: isRepeated ? stored.renewAtMs - stored.notBeforeMs : 0 },
    );
  await dropOrder(work);
}

/** Removes what an order has left. A DNS server that is down must not hold up what follows. */
export async function dropOrder(
  work: ControllerContext & Pick<Work, 'certificate' | 'setup'>,
): Promise<void> {
  const { certificate, client, events, setup } = work;
  const { records = [] } = certificate.status.order ?? {};
  const fault =
    setup?.kind === 'acme' &&
    (await changeRecords({ ...work, setup }, 'remove', records).catch(faultOf));
  if (fault) events.event(certificate.object, 'Warning', fault.reason, fault.message);
  await deleteOrderKey(client, certificate.object);
  await certificate.save({ order: undefined });
}
