/** Decides which namespace holds each name of the shared entrance, and who else may use it. */

import { keyOf } from '../../../../../src/client/keys.ts';
import { endsStep, type Steps } from '../../../../../src/lib/slices.ts';
import { howToShare } from '../../../../../src/resources/networking/share-with.ts';
import type { KubeObject } from '../../../../../src/resources/types.ts';
import type { HostPattern } from '../model.ts';
import { oldestFirst, widerHosts } from '../precedence.ts';
import type { Translation } from '../translation.ts';
import { Warnings } from '../warnings.ts';
import type { Consent } from './consent.ts';
import { LEFT, type Ledger } from './ledger.ts';
import {
  describeName,
  formatName,
  holdsFact,
  hostName,
  type Name,
  overlappedPaths,
} from './names.ts';

export type Use = {
  /** An Ingress, Gateway, ListenerSet or route. */
  readonly object: KubeObject;
  readonly name: Name;
  /** The Gateway through which the object is served. */
  readonly gateway?: KubeObject;
};

/** Objects that have been read. They are translated once the names that they use have owners. */
export type Reading = { readonly uses: readonly Use[]; translate(): Steps<Translation> };

/** The uses of one name by one namespace, the oldest first. */
export type Holding = {
  readonly namespace: string;
  readonly name: Name;
  readonly uses: [Use, ...Use[]];
  /** By the kind, namespace and Gateway of a user. */
  readonly consents: Map<string, boolean>;
};

export class Owners {
  readonly consent: Consent;
  readonly ledger: Ledger;
  /** `NotShared` for each use that is refused, `SharedWithoutConsent` for each that is kept. */
  readonly warnings = new Warnings();
  /** By `formatName`. */
  readonly #holdings = new Map<string, Holding>();
  readonly #paths = new Map<Name, Holding>();

  constructor(consent: Consent, ledger: Ledger) {
    this.consent = consent;
    this.ledger = ledger;
  }

  /** Gives the names their holders: first as recorded, then by age. Precedes all questions. */
  *settle(uses: readonly Use[]): Steps<void> {
    const wanted = yield* holdingsOf(uses);
    for (const factOf of [leftFact, holdsFact]) {
      for (const one of wanted) {
        if (this.ledger.had(one.namespace, factOf(one.name))) this.#hold(one);
        if (endsStep()) yield;
      }
    }
    for (const one of wanted) {
      if (this.#holdings.has(formatName(one.name))) continue;
      if (this.ledger.isAdopting || one.uses.some((use) => !this.#objectorTo(use))) this.#hold(one);
      if (one.name.kind !== 'host' || endsStep()) yield;
    }
  }

  /** The holding of exactly this host. */
  holdingOf(host: HostPattern): Holding | undefined {
    return this.#holdings.get(formatName(hostName(host)));
  }

  /** True if the use has the consent of all whom it concerns. It need not have been settled. */
  allows(use: Use): boolean {
    return this.#objectorTo(use) === undefined;
  }

  /**
   * Why the use is not served, of which its object is warned; undefined if it is. What was shared
   * before the upgrade is kept for each `path` of a host, so it cannot grow.
   */
  whyRefused(use: Use, path = ''): string | undefined {
    const objector = this.#objectorTo(use);
    if (objector === undefined) return undefined;
    const { object, name } = use;
    const namespace = namespaceOf(object);
    const subject = (path && `path ${path.slice(0, 100)} of `) + describeName(name);
    const owned = describeName(objector.name);
    const whose = `${subject === owned ? 'it' : owned} belongs to the namespace ${objector.namespace}`;
    const remedy = `To consent: ${howToShare(objector.uses[0].object, namespace)}`;
    if (this.ledger.keeps(namespace, formatName(name) + path)) {
      const message = `${subject} is served as before the upgrade, although ${whose}. ${remedy}`;
      this.warnings.add(object, 'SharedWithoutConsent', message);
      return undefined;
    }
    const message = `${subject} is not served: ${whose}. ${remedy}`;
    this.warnings.add(object, 'NotShared', message);
    return message;
  }

  /** As `Consent.whyNotGiven`, for references that needed no consent before the upgrade. */
  whyNotReferable(user: KubeObject, target: KubeObject): string | undefined {
    const why = this.consent.whyNotGiven(user, target);
    const isKept = why && this.ledger.keeps(namespaceOf(user), `${target.kind} ${keyOf(target)}`);
    if (!isKept) return why;
    const message = `it works as before the upgrade, although ${why}`;
    this.warnings.add(user, 'SharedWithoutConsent', message);
    return undefined;
  }

  #hold(holding: Holding): void {
    const { name, namespace } = holding;
    const key = formatName(name);
    if (this.#holdings.has(key)) return;
    this.#holdings.set(key, holding);
    if (name.kind !== 'host') this.#paths.set(name, holding);
    const { ledger } = this;
    ledger.note(namespace, holdsFact(name));
    // A chart that is installed anew must not lose its host to a namespace that was waiting.
    if (ledger.had(namespace, leftFact(name))) return;
    for (const former of [...ledger.whoHad(holdsFact(name)), ...ledger.whoHad(leftFact(name))])
      if (former !== namespace) ledger.note(former, leftFact(name));
  }

  /** A holding whose requests the use could take, and whose namespace has not consented. */
  #objectorTo(use: Use): Holding | undefined {
    return this.#concernedBy(use.name).find((holding) => !this.#consents(holding, use));
  }

  #concernedBy(name: Name): Holding[] {
    const own = this.#holdings.get(formatName(name));
    if (own !== undefined) return [own];
    if (name.kind === 'host')
      return widerHosts(name.value)
        .flatMap((host) => this.holdingOf(host) ?? [])
        .slice(0, 1);
    const overlapped = overlappedPaths(name, [...this.#paths.keys()]);
    return overlapped.flatMap((path) => this.#paths.get(path) ?? []);
  }

  /** Whoever uses a Gateway trusts its namespace, and all that its `allowedRoutes` admit. */
  #consents({ namespace, uses, consents }: Holding, { object, gateway }: Use): boolean {
    if (namespace === namespaceOf(object)) return true;
    const key = `${object.kind} ${namespaceOf(object)} ${gateway && keyOf(gateway)}`;
    const isGiven =
      consents.get(key) ??
      uses.some(
        (own) =>
          (own.gateway !== undefined &&
            (own.gateway === gateway || namespaceOf(own.gateway) === namespaceOf(object))) ||
          this.consent.isGiven(object, own.object),
      );
    consents.set(key, isGiven);
    return isGiven;
  }
}

function* holdingsOf(uses: readonly Use[]): Steps<Holding[]> {
  const byObject = Map.groupBy(uses, ({ object }) => object);
  const holdings = new Map<string, Holding>();
  for (const object of [...byObject.keys()].sort(oldestFirst)) {
    for (const use of byObject.get(object) ?? []) {
      const [namespace, { name }] = [namespaceOf(object), use];
      const key = `${namespace} ${formatName(name)}`;
      const known = holdings.get(key);
      if (known === undefined)
        holdings.set(key, { namespace, name, uses: [use], consents: new Map() });
      else if (!isSameUser(known.uses.at(-1), use)) known.uses.push(use);
      if (endsStep()) yield;
    }
  }
  return [...holdings.values()];
}

const isSameUser = (a: Use | undefined, b: Use): boolean =>
  a?.object === b.object && a.gateway === b.gateway;

const namespaceOf = ({ metadata }: KubeObject): string => metadata.namespace ?? '';

const leftFact = (name: Name): string => LEFT + formatName(name);
