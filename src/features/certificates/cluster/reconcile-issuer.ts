/** Gives an issuer its key, and its account at the ACME server. */

import { X509Certificate } from 'node:crypto';
import type { ControllerContext } from '../../../../agents/cluster/common/controller.ts';
import type { ReconcileResult } from '../../../client/types.ts';
import { isoSeconds } from '../../../lib/iso-seconds.ts';
import { createAuthority } from '../../../lib/x509.ts';
import type { CertificateIssuer } from '../kinds/certificate-issuer.ts';
import { afterFault, Fault, faultOf, remainingMs } from './common/faults.ts';
import { type AcmeSetup, keySecretOf, readSetup } from './common/issuer-setup.ts';
import { encoded, newKeyPem } from './common/tls-secret.ts';
import {
  RECHECK_MS,
  type Tracked,
  trackIssuer,
  type Verdict,
  verdictOf,
} from './common/tracked.ts';

const UNREGISTERED = {
  account: undefined,
  settingsDigest: undefined,
  errors: undefined,
  pause: undefined,
};

/**
 * Reconciles the issuer of this name. Once its account is registered, the server is not contacted.
 */
export async function reconcileIssuer(
  context: ControllerContext,
  name: string,
): Promise<ReconcileResult> {
  const issuer = trackIssuer(context, name);
  if (issuer === undefined) return { kind: 'done' };
  const verdict = await prepare(context, issuer).catch((error: unknown) =>
    verdictOf(false, faultOf(error)),
  );
  await issuer.report({ Healthy: verdict });
  // A healthy ACME issuer needs no timer. A CA does, because it expires without any watch event.
  if (verdict.holds && issuer.object.spec.acme) return { kind: 'done' };
  const { pause } = issuer.status;
  const waitMs =
    pause?.reason === verdict.reason ? remainingMs(pause, context.clock.nowMs()) : RECHECK_MS;
  return { kind: 'again', afterMs: Math.min(waitMs, RECHECK_MS) };
}

async function prepare(
  context: ControllerContext,
  issuer: Tracked<CertificateIssuer>,
): Promise<Verdict> {
  const { client } = context;
  const metadata = keySecretOf(issuer.object);
  if (client.informer('Secret').get(metadata) === undefined)
    await client.create('Secret', { metadata, data: encoded(await newKeys(issuer.object)) });
  const setup = readSetup(issuer.object, client.informer('Secret'));
  if (setup instanceof Fault) return verdictOf(false, setup);
  if (setup.kind === 'ca') {
    await issuer.save({ ...UNREGISTERED, caCertificate: setup.authority.certificatePem });
    const { validToDate: end } = new X509Certificate(setup.authority.certificatePem);
    if (end.getTime() <= context.clock.nowMs()) {
      const message = `Its CA expired at ${isoSeconds(end.getTime())}, so clients refuse its certificates; put a valid CA into the Secret ${metadata.namespace}/${metadata.name}, or delete that for a new one`;
      return { holds: false, reason: 'CAExpired', message };
    }
    return {
      holds: true,
      reason: 'CAReady',
      message: 'Clients need to trust status.caCertificate',
    };
  }
  if (setup.account === undefined) await maybeRegister(context, issuer, setup);
  const { account, pause } = issuer.status;
  return pause
    ? verdictOf(false, pause)
    : { holds: true, reason: 'Registered', message: `Its account is ${account}` };
}

async function maybeRegister(
  context: ControllerContext,
  issuer: Tracked<CertificateIssuer>,
  setup: AcmeSetup,
): Promise<void> {
  const { clock, random } = context;
  if (issuer.status.settingsDigest !== setup.digest)
    await issuer.save({ ...UNREGISTERED, caCertificate: undefined, settingsDigest: setup.digest });
  if (remainingMs(issuer.status.pause, clock.nowMs()) > 0) return;
  const { register } = await import('./acme/session.ts');
  try {
    await issuer.save({
      account: await register(setup, context),
      errors: undefined,
      pause: undefined,
    });
  } catch (error) {
    const { errors = 0 } = issuer.status;
    // Passing `errors` as `failedOrders` gives a refused registration the backoff of a failed
    // order.
    const { pause } = afterFault({ errors, failedOrders: errors }, faultOf(error), {
      nowMs: clock.nowMs(),
      random,
    });
    await issuer.save({ pause, errors: errors + 1 });
  }
}

async function newKeys({ metadata, spec }: CertificateIssuer): Promise<Record<string, string>> {
  if (spec.acme) return { 'tls.key': newKeyPem() };
  // The name includes the issuer's uid: a client may trust the CAs of many sites, and tells them
  // apart by name.
  const { certificatePem, keyPem } = await createAuthority({
    commonName: `Skein applications ${metadata.uid}`,
  });
  return { 'tls.crt': certificatePem, 'tls.key': keyPem };
}
