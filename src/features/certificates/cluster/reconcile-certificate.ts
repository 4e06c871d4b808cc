/**
 * Maintains the TLSCertificate of one Secret, and decides whether Skein should fill that Secret.
 */

import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';
import { issuerAskedBy } from '../../../../agents/common/routing/issuance/names.ts';
import { deleteIfPresent, sameStatus } from '../../../../agents/common/writes.ts';
import type { ObjectKey, ReconcileResult } from '../../../client/types.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import { isClockSet } from '../../../lib/unset-clock.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { TLS_CERTIFICATES, type TlsCertificate } from '../kinds/tls-certificate.ts';
import { whyCertManager } from './cert-manager.ts';
import { Fault, faultOf } from './common/faults.ts';
import { readSetup } from './common/issuer-setup.ts';
import { isOurs, storedIn } from './common/tls-secret.ts';
import { RECHECK_MS, Tracked, trackIssuer, type Verdict, verdictOf } from './common/tracked.ts';
import { decideHosts, decideProgress, decideReady } from './decide-certificate.ts';
import { type Demand, dropOrder, keepFilled, type Work } from './fill-secret.ts';

/** Bounds a namespace's renewals and retries, which its weekly budget does not count. */
const CERTIFICATES_PER_NAMESPACE_MAX = 100;
/** Short, because a machine without a clock battery learns the time soon after it boots. */
const UNSET_CLOCK_RECHECK_MS = 10_000;

/**
 * Reconciles one Secret. `key` is the namespace and name that it shares with its TLSCertificate.
 */
export async function reconcileCertificate(
  context: ControllerContext,
  key: ObjectKey,
  demand: Demand,
): Promise<ReconcileResult> {
  const { client, clock, events } = context;
  const present = client.informer(TLS_CERTIFICATES.name).get(key);
  const asker = demand.requests[0]?.object;
  const issuerName = (asker && issuerAskedBy(asker)) ?? present?.spec.issuer ?? '';
  const issuer = trackIssuer(context, issuerName)?.object;
  const read = issuer && readSetup(issuer, client.informer('Secret'));
  const setup = read instanceof Fault ? undefined : read;
  if (asker === undefined) {
    // The Secret stays, so an application that is installed anew needs no new certificate.
    if (present) await dropOrder({ ...context, setup, certificate: new Tracked(context, present) });
    if (present) await deleteIfPresent(client, TLS_CERTIFICATES.name, present);
    return { kind: 'done' };
  }
  const { hosts, refusal } = decideHosts(demand.requests, {
    issuerName,
    issuer,
    setup,
    granted: present?.spec.hosts ?? [],
  });
  const spec = { issuer: issuerName, hosts };
  const { apiVersion, kind } = TLS_CERTIFICATES;
  const wanted = { apiVersion, kind, metadata: key, ...present, spec } as TlsCertificate;
  const object = await writeSpec(context, wanted, present).catch(faultOf);
  if (object instanceof Fault) {
    events.event(asker, 'Warning', object.reason, object.message);
    return { kind: 'again', afterMs: RECHECK_MS };
  }
  const certificate = new Tracked(context, object);
  const secrets = client.informer('Secret');
  const work = { ...context, ...demand, certificate, issuer, setup, secret: secrets.get(key) };
  const leftToOthers = whyLeftToOthers(work);
  const obstacle = leftToOthers ?? whyIssuerUnready(work);
  let afterMs = obstacle?.reason === 'ClockNotSet' ? UNSET_CLOCK_RECHECK_MS : RECHECK_MS;
  if (leftToOthers || hosts.length === 0 || issuer === undefined) {
    await dropOrder(work);
    await certificate.save({ http01: undefined, isCounted: undefined });
  } else if (setup && !obstacle) afterMs = Math.min(afterMs, await keepFilled({ ...work, setup }));

  const stored = storedIn(secrets.get(key));
  await certificate.save({
    notAfter: stored && isoSeconds(stored.notAfterMs),
    renewAt: stored && isoSeconds(stored.renewAtMs),
  });
  const ready = decideReady(stored, spec, clock.nowMs());
  const progress = decideProgress(
    certificate.status,
    ready.holds ? stored : undefined,
    clock.nowMs(),
  );
  await certificate.report({
    Ready: ready,
    Healthy: obstacle ?? (refusal && verdictOf(false, refusal)) ?? progress ?? ready,
  });
  return { kind: 'again', afterMs };
}

async function writeSpec(
  { client }: ControllerContext,
  wanted: TlsCertificate,
  present: TlsCertificate | undefined,
): Promise<TlsCertificate> {
  if (present && sameStatus(present.spec, wanted.spec)) return present;
  if (present) return await client.update(TLS_CERTIFICATES.name, wanted);
  if (
    [...client.informer(TLS_CERTIFICATES.name).keys(wanted.metadata.namespace)].length >=
    CERTIFICATES_PER_NAMESPACE_MAX
  )
    throw new Fault(
      'TooManyCertificates',
      `A namespace gets ${CERTIFICATES_PER_NAMESPACE_MAX} certificates; put several hosts into one Secret`,
    );
  return await client.create(TLS_CERTIFICATES.name, wanted);
}

/** Why Skein must not write the Secret; undefined if it may. */
function whyLeftToOthers({ client, requests, secret, issuer }: Work): Verdict | undefined {
  const why = requests
    .values()
    .map((one) => whyCertManager(client, one))
    .find(Boolean);
  if (why)
    return {
      holds: true,
      reason: 'LeftToCertManager',
      message: `The Secret is left to cert-manager: ${why}`,
    };
  if (secret === undefined || isOurs(secret)) return undefined;
  const remedy = 'delete it to have one issued, or remove the annotation that asks for one';
  const message = `Skein has not made the contents of Secret ${secret.metadata.name}, and will not renew them; ${remedy}`;
  // Helm charts often set the annotation by default. If there is no issuer, nobody expects Skein to
  // renew the Secret, so this is not reported as unhealthy.
  return { holds: issuer === undefined, reason: 'ForeignSecret', message };
}

function whyIssuerUnready({ certificate, clock, issuer, setup }: Work): Verdict | undefined {
  const title = `CertificateIssuer ${certificate.object.spec.issuer}`;
  if (issuer === undefined)
    return {
      holds: false,
      reason: 'NoIssuer',
      message: `${title} does not exist; create it, with an ACME server or the cluster's CA`,
    };
  if (!isClockSet(clock.nowMs()))
    return {
      holds: false,
      reason: 'ClockNotSet',
      message: "The leader's clock is not set; give the nodes a time server",
    };
  if (setup?.kind === 'ca' || setup?.account) return undefined;
  const health = findCondition(issuer, 'Healthy');
  return health?.status === 'False'
    ? {
        holds: false,
        reason: 'IssuerNotReady',
        message: `${title} is not ready: ${health.message}`,
      }
    : { holds: true, reason: 'WaitingForIssuer', message: `${title} is being set up` };
}
