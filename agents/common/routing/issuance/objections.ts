/**
 * Decides whether a namespace may have a certificate for a host. Pure.
 *
 * Routing only has to keep namespaces apart at the shared ingress Service. A certificate is valid at
 * every address, and a wildcard also for the hosts below it, so more namespaces have a say here.
 */

import { formatKey } from '../../../../src/client/keys.ts';
import { appendTo } from '../../../../src/lib/append-to.ts';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { howToShare } from '../../../../src/resources/networking/share-with.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { isSharing } from '../gateway/gateways.ts';
import { patternOf } from '../gateway/hostnames.ts';
import type { GatewayReading } from '../gateway/translate-gateways.ts';
import { usesOf } from '../gateway/uses.ts';
import { SHARED_INGRESS_SERVICE } from '../ingress-services.ts';
import type { HostPattern } from '../model.ts';
import { wildcardOf } from '../model.ts';
import { describeName, hostName } from '../ownership/names.ts';
import { type Holding, holdingsOf, type Owners, type Reading } from '../ownership/owners.ts';
import { widerHosts } from '../precedence.ts';

export type Applicant = {
  /** An Ingress, Gateway or ListenerSet. */
  readonly object: KubeObject;
  readonly gateway?: KubeObject;
  /** As `Socket.ingressService`. */
  readonly ingressService: string;
};

export type Objection = {
  /** The message includes the remedy. */
  readonly message: string;
  /**
   * True if the proxies give the host to the objector. Any namespace can raise the other objections
   * at any time, so those must not end the renewals of a certificate that exists.
   */
  readonly isBinding: boolean;
};

export class Objections {
  readonly #owners: Owners;
  /** The hosts that are used on Gateways with their own address, by host. */
  readonly #apart = new Map<HostPattern, Holding[]>();
  /** The hosts that are used at any address, by the certificate wildcard that would cover them. */
  readonly #covered = new Map<string, Holding[]>();

  /** Call after `owners.settle`. */
  static *read(
    owners: Owners,
    { gateways, routes, uses }: GatewayReading,
    ingresses: Reading,
  ): Steps<Objections> {
    const objections = new Objections(owners);
    const apart = yield* usesOf(gateways, routes, (one) => !one.refused && !isSharing(one));
    const all = new Set<Holding | undefined>();
    for (const holding of yield* holdingsOf(apart)) {
      appendTo(objections.#apart, holding.name.value, holding);
      all.add(holding);
    }
    for (const { name } of [...uses, ...ingresses.uses]) {
      all.add(owners.holdingOf(name.value));
      if (endsStep()) yield;
    }
    for (const holding of all) {
      if (holding?.name.kind === 'host')
        appendTo(objections.#covered, wildcardOf(holding.name.value), holding);
      if (endsStep()) yield;
    }
    return objections;
  }

  private constructor(owners: Owners) {
    this.#owners = owners;
  }

  /** The gravest objection to a name in the applicant's certificate; undefined if there is none. */
  *to(applicant: Applicant, host: string): Steps<Objection | undefined> {
    if (endsStep()) yield;
    const use = { ...applicant, name: hostName(applicant.gateway ? patternOf(host) : host) };
    const objection = ({ name, namespace, uses }: Holding, isBinding: boolean): Objection => {
      const remedy = howToShare(uses[0].object, applicant.object.metadata.namespace ?? '');
      return {
        isBinding,
        message: `${describeName(name)} belongs to the namespace ${namespace}; to consent: ${remedy}`,
      };
    };
    const holder = this.#owners.objectorTo(use);
    if (holder)
      return objection(holder, applicant.ingressService === formatKey(SHARED_INGRESS_SERVICE));
    const wider = widerHosts(host).flatMap((pattern) => this.#apart.get(pattern) ?? []);
    for (const holding of wider.concat(this.#covered.get(host) ?? [])) {
      if (!this.#owners.consents(holding, use)) return objection(holding, false);
      if (endsStep()) yield;
    }
    return undefined;
  }
}
