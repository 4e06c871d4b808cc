/**
 * Holds the latest version of an issuer or a certificate during one reconciliation, and writes its
 * status.
 */

import type { ControllerContext } from '../../../../../agents/cluster/common/controller.ts';
import { withTransitionTimes } from '../../../../../agents/cluster/common/transition-times.ts';
import { sameStatus } from '../../../../../agents/common/writes.ts';
import { isoSeconds } from '../../../../lib/iso-seconds.ts';
import { findCondition } from '../../../../resources/common/conditions.ts';
import { CERTIFICATE_ISSUERS, type CertificateIssuer } from '../../kinds/certificate-issuer.ts';
import { TLS_CERTIFICATES, type TlsCertificate } from '../../kinds/tls-certificate.ts';
import type { Note } from './faults.ts';

/** A condition without its type and times. */
export type Verdict = Note & { readonly holds: boolean };
export type Verdicts = { readonly Healthy: Verdict; readonly Ready?: Verdict };

/** The longest time between reconciliations. Timers do not follow a jump of the wall clock. */
export const RECHECK_MS = 600_000;

export class Tracked<T extends CertificateIssuer | TlsCertificate> {
  readonly #context: ControllerContext;
  #object: T;

  constructor(context: ControllerContext, object: T) {
    this.#context = context;
    this.#object = object;
  }

  get object(): T {
    return this.#object;
  }

  get status(): NonNullable<T['status']> {
    return this.#object.status ?? {};
  }

  /**
   * Writes these status fields, unless they are unchanged. Rejects with a conflict if somebody else
   * has modified the object.
   */
  async save(fields: NonNullable<T['status']>): Promise<void> {
    const status = { ...this.status, ...fields };
    if (sameStatus(status, this.status)) return;
    const kind =
      this.#object.kind === 'CertificateIssuer' ? CERTIFICATE_ISSUERS.name : TLS_CERTIFICATES.name;
    this.#object = (await this.#context.client.updateStatus(kind, {
      ...this.#object,
      status,
    })) as T;
  }

  /** Writes the conditions, and records an event if the reason of Healthy is new. */
  async report(verdicts: Verdicts): Promise<void> {
    const { clock, events } = this.#context;
    const before = findCondition(this.#object, 'Healthy');
    const observedGeneration = Number(this.#object.metadata.generation);
    const conditions = Object.entries(verdicts).map(([type, { holds, reason, message }]) => ({
      type,
      status: holds ? 'True' : 'False',
      observedGeneration,
      reason,
      message,
    }));
    await this.save(withTransitionTimes({ conditions }, this.status, isoSeconds(clock.nowMs())));
    const { holds, reason, message } = verdicts.Healthy;
    if (before?.reason !== reason || (before.status === 'True') !== holds)
      events.event(this.#object, holds ? 'Normal' : 'Warning', reason, message);
  }
}

/** The note as a condition that is True, or False. */
export const verdictOf = (holds: boolean, { reason, message }: Note): Verdict => ({
  holds,
  reason,
  message,
});

/** The issuer of this name, as the local replica has it now. */
export function trackIssuer(
  context: ControllerContext,
  name: string,
): Tracked<CertificateIssuer> | undefined {
  const issuer = context.client.informer(CERTIFICATE_ISSUERS.name).get({ name });
  return issuer && new Tracked(context, issuer);
}
