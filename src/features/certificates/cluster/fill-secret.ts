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

/** What Ingresses and Gateways request for one Secret, according to the routing translation. */
export type Demand = Pick<OrderContext, 'httpServiceOf'> & {
  /** Oldest first. The first request chooses the issuer. */
  readonly requests: readonly SecretRequest[];
};

/** One reconciliation of a certificate. */
export type Work = ControllerContext &
  Demand & {
    readonly certificate: Tracked<TlsCertificate>;
    readonly issuer: CertificateIssuer | undefined;
    readonly setup: IssuerSetup | undefined;
    /**
     * The Secret as it was when its ownership was checked. Updates use this resourceVersion, so
     * they fail if somebody else has written the Secret since.
     */
    readonly secret: Secret | undefined;
  };

type Filling = Work & { readonly setup: IssuerSetup };

const CA_LIFETIME_MS = 90 * 86_400_000;
/** Apple's clients refuse more than 825 days. */
const CA_LIFETIME_MS_MAX = 820 * 86_400_000;
/**
 * Gives the proxies time to see a new `status.http01`. Without this pause the first check of the
 * proxies would always fail, and blame a node.
 */
const PREPARING_MS = 1_500;
const PREPARING = { reason: 'Ordering', message: 'The proxies are preparing to answer challenges' };
const NO_FAULTS = {
  errors: undefined,
  failedOrders: undefined,
  lastFailure: undefined,
  pause: undefined,
};

/**
 * Takes the next step toward a valid certificate, if one is due. Resolves with the delay until the
 * following step.
 */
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

/**
 * Records the current request and certificate in the status. If the hosts or the issuer's server
 * have changed, the order in flight is dropped. After such a change, or if the Secret was deleted,
 * the next order is not a renewal, and is charged to the namespace's budget.
 */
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
  // The common name is fixed: a host may be too long for that field, and clients ignore it.
  const server = { commonName: 'Skein application', names: certificate.object.spec.hosts };
  // The new certificate expires no earlier than the old one. If this clock is behind, a certificate
  // with the usual lifetime could already have expired for clients.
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
  // A new certificate that is already due suggests that this clock is ahead. The first time, it may
  // just have been fetched late. If it happens again, wait much longer, because further orders
  // would exhaust the server's limit on duplicate certificates.
  const isRepeated = certificate.status.lastFailure?.reason === 'ClockAhead';
  if (isDue)
    throw new Fault(
      'ClockAhead',
      "The new certificate is due for renewal already; check the leader's clock",
      { endsOrder: true, retryAfterMs: isRepeated ? stored.renewAtMs - stored.notBeforeMs : 0 },
    );
  await dropOrder(work);
}

/**
 * Removes an order's TXT records, key and status. A failure to remove the records only causes an
 * event, so that an unreachable DNS server does not block the next step.
 */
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
