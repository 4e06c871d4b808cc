/**
 * Decides which namespace holds each name of the shared ingress Service, and who else may use it.
 */

import { keyOf } from '../../../../src/client/keys.ts';
import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { howToShare } from '../../../../src/resources/networking/share-with.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import type { HostPattern } from '../model.ts';
import { oldestFirst } from '../precedence.ts';
import type { Translation } from '../translation.ts';
import { Warnings } from '../warnings.ts';
import type { Consent } from './consent.ts';
import { LEFT, type Ledger } from './ledger.ts';
import { NameIndex } from './name-index.ts';
import { describeName, formatName, holdsFact, hostName, type Name, nameIn } from './names.ts';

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
  /** Caches `Owners.consents`, by the kind, namespace and Gateway of the object that asks. */
  readonly consents: Map<string, boolean>;
};

export class Owners {
  readonly consent: Consent;
  readonly ledger: Ledger;
  /** `NotShared` for each use that is refused, `SharedWithoutConsent` for each that is kept. */
  readonly warnings = new Warnings();
  readonly #holdings = new NameIndex<Holding>();

  constructor(consent: Consent, ledger: Ledger) {
    this.consent = consent;
    this.ledger = ledger;
  }

  /**
   * Assigns each name to a namespace: first as the ledger records, then by age. Call before all
   * other methods.
   */
  *settle(uses: readonly Use[]): Steps<void> {
    const wanted = yield* holdingsOf(uses);
    const { ledger } = this;
    for (const factOf of [leftFact, holdsFact]) {
      for (const one of wanted) {
        if (ledger.had(one.namespace, factOf(one.name))) this.#hold(one);
        if (endsStep()) yield;
      }
    }
    const vacated = yield* this.#vacatedNames();
    for (const one of wanted) {
      if (one.name.kind !== 'host' || endsStep()) yield;
      if (this.#holdings.get(one.name) !== undefined) continue;
      if (!ledger.isAdopting && !one.uses.some((use) => this.allows(use))) continue;
      const overlapped = vacated.get(one.name)
        ? undefined
        : vacated.findOverlapped(one.name, ({ name }) => this.#noteLeft(name, one.namespace));
      // If the name overlaps one that another namespace has just given up, serve it but do not
      // record it. The former owner may return, and can then object to it as before.
      if (overlapped !== undefined) this.#holdings.add(one);
      else this.#hold(one);
    }
  }

  /** The holding of exactly this host. */
  holdingOf(host: HostPattern): Holding | undefined {
    return this.#holdings.get(hostName(host));
  }

  /**
   * True if every namespace that the use affects has consented. The use need not have been passed
   * to `settle`.
   */
  allows(use: Use): boolean {
    return this.objectorTo(use) === undefined;
  }

  /**
   * Returns why the use is not served, and warns its object. Returns undefined if it is served.
   *
   * Sharing from before the upgrade from release 0.3.0 is kept without consent. It is recorded for
   * each `part` of a host, so that it cannot grow. A part is a path, or the name of a setting that
   * acts on the whole host.
   */
  whyRefused(use: Use, part = ''): string | undefined {
    const objector = this.objectorTo(use);
    if (objector === undefined) return undefined;
    const { object, name } = use;
    const namespace = namespaceOf(object);
    const isPath = part.startsWith('/');
    const subject =
      (part && `${isPath ? 'path ' : ''}${part.slice(0, 100)} of `) + describeName(name);
    const owned = describeName(objector.name);
    const whose = `${subject === owned ? 'it' : owned} belongs to the namespace ${objector.namespace}`;
    const remedy = `To consent: ${howToShare(objector.uses[0].object, namespace)}`;
    if (this.ledger.keeps(namespace, formatName(name) + (isPath ? part : ` ${part}`))) {
      const message = `${subject} is served as before the upgrade, although ${whose}. ${remedy}`;
      this.warnings.add(object, 'SharedWithoutConsent', message);
      return undefined;
    }
    const message = `${subject} is not served: ${whose}. ${remedy}`;
    this.warnings.add(object, 'NotShared', message);
    return message;
  }

  /**
   * Like `Consent.whyNotGiven`, but a reference that has existed since before the upgrade from
   * release 0.3.0, when it needed no consent, is kept with a warning.
   */
  whyNotReferable(user: KubeObject, target: KubeObject): string | undefined {
    const why = this.consent.whyNotGiven(user, target);
    const isKept = why && this.ledger.keeps(namespaceOf(user), `${target.kind} ${keyOf(target)}`);
    if (!isKept) return why;
    const message = `it works as before the upgrade, although ${why}`;
    this.warnings.add(user, 'SharedWithoutConsent', message);
    return undefined;
  }

  /** A holding whose requests the use could take, and whose namespace has not consented. */
  objectorTo(use: Use): Holding | undefined {
    return this.#holdings.findOverlapped(use.name, (holding) => !this.consents(holding, use));
  }

  /**
   * True if the holding's namespace consents to the use. Using a Gateway implies consent to the
   * Gateway's namespace, and to every route that its `allowedRoutes` admit.
   */
  consents({ namespace, uses, consents }: Holding, { object, gateway }: Use): boolean {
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

  #hold(holding: Holding): void {
    const { name, namespace } = holding;
    if (this.#holdings.get(name) !== undefined) return;
    this.#holdings.add(holding);
    this.ledger.note(namespace, holdsFact(name));
    if (!this.ledger.had(namespace, leftFact(name))) this.#noteLeft(name, namespace);
  }

  /**
   * Returns the recorded names that their namespaces no longer use. If another namespace holds an
   * overlapping name and so takes over the requests, the name is recorded as `left`.
   */
  *#vacatedNames(): Steps<NameIndex<{ readonly name: Name }>> {
    const vacated = new NameIndex();
    for (const fact of this.ledger.recorded()) {
      if (endsStep()) yield;
      const name = nameIn(fact);
      if (name === undefined || this.#holdings.get(name) || vacated.get(name)) continue;
      vacated.add({ name });
      this.#holdings.findOverlapped(name, ({ namespace }) => this.#noteLeft(name, namespace));
      yield;
    }
    return vacated;
  }

  /**
   * Records that the name's former owners have `left` it, so that they get it back if they return.
   * A chart that is reinstalled must not lose a name to the `successor` that serves it meanwhile.
   * Returns false if no other namespace had the name.
   */
  #noteLeft(name: Name, successor: string): boolean {
    const { ledger } = this;
    const all = [...ledger.whoHad(holdsFact(name)), ...ledger.whoHad(leftFact(name))];
    const formers = all.filter((namespace) => namespace !== successor);
    for (const former of formers) ledger.note(former, leftFact(name));
    return formers.length > 0;
  }
}

/** Groups uses by namespace and name, whether or not the namespace gets the name. */
export function* holdingsOf(uses: readonly Use[]): Steps<Holding[]> {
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
