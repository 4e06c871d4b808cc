/**
 * The ledger: a ConfigMap that records which hosts, paths and ports each namespace has on the
 * shared ingress Service. Every node reads it, and the leader writes it.
 */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import type { ConfigMap } from '../../kinds.ts';
import { PORTS_RECORD } from '../proxy-ports.ts';
import type { RoutingView } from '../translation.ts';

/** By namespace. The README lists the forms of facts. */
type Facts = ReadonlyMap<string, ReadonlySet<string>>;

/** The facts that a translation relied on. */
export type NextLedger = {
  readonly facts: Facts;
  /** The record that it read. */
  readonly before: ConfigMap | undefined;
};

/** Has a key for each namespace, with one fact a line. */
export const LEDGER = { namespace: 'kube-system', name: 'skein-ingress-owners' } as const;
/** The prefix of facts about names that a namespace has given up. The controller expires them. */
export const LEFT = 'left ';

/** The limit on the ledger's data, as JSON. A ConfigMap holds at most 1 MiB. */
const LEDGER_BYTES_MAX = 900_000;

export class Ledger {
  /**
   * True after an upgrade from release 0.3.0, until the ledger is first written. That release let
   * all namespaces share hosts, so whatever is shared at this moment is kept.
   */
  readonly isAdopting: boolean;
  readonly #before: ConfigMap | undefined;
  /** Namespaces by fact. */
  readonly #recorded = new Map<string, Set<string>>();
  readonly #noted = new Map<string, Set<string>>();

  /** Reads the ledger in steps, since tenants control how large it is. */
  static *read(view: RoutingView): Steps<Ledger> {
    const ledger = new Ledger(view);
    for (const [namespace, text] of Object.entries(ledger.#before?.data ?? {})) {
      for (const fact of text.split('\n')) {
        addTo(ledger.#recorded, fact, namespace);
        if (endsStep()) yield;
      }
    }
    return ledger;
  }

  private constructor(view: RoutingView) {
    this.#before = view.get('ConfigMap', LEDGER);
    this.isAdopting = !this.#before && view.get('ConfigMap', PORTS_RECORD) !== undefined;
  }

  get next(): NextLedger {
    return { facts: this.#noted, before: this.#before };
  }

  /** True if the record has this fact. */
  had(namespace: string, fact: string): boolean {
    return this.whoHad(fact).has(namespace);
  }

  /** The namespaces of which the record has this fact. */
  whoHad(fact: string): ReadonlySet<string> {
    return this.#recorded.get(asLine(fact)) ?? new Set();
  }

  /** The facts of the record, of whichever namespace. */
  recorded(): Iterable<string> {
    return this.#recorded.keys();
  }

  /** Puts the fact into the next record. */
  note(namespace: string, fact: string): void {
    addTo(this.#noted, namespace, asLine(fact));
  }

  /**
   * True if the namespace has done `what` without consent ever since the upgrade from release
   * 0.3.0. If so, the fact is also carried into the next record.
   */
  keeps(namespace: string, what: string): boolean {
    const isKept = this.isAdopting || this.had(namespace, `keeps ${what}`);
    if (isKept) this.note(namespace, `keeps ${what}`);
    return isKept;
  }
}

/**
 * The record's `data`, with the facts that `lasts` accepts. Room is divided evenly, so one namespace
 * cannot crowd out another.
 */
export function* ledgerData(
  { facts, before }: NextLedger,
  lasts: (namespace: string, fact: string) => boolean = () => true,
): Steps<Record<string, string>> {
  const texts = new Map(Object.entries(before?.data ?? {}));
  const wanted: { namespace: string; knownFirst: string[]; bytes: number }[] = [];
  for (const [namespace, own] of facts) {
    const recorded = new Set(texts.get(namespace)?.split('\n'));
    const [known, fresh]: [string[], string[]] = [[], []];
    let bytes = 0;
    for (const fact of own) {
      if (lasts(namespace, fact)) (recorded.has(fact) ? known : fresh).push(fact);
      bytes += bytesOf(fact);
      if (endsStep()) yield;
    }
    wanted.push({ namespace, knownFirst: known.concat(fresh), bytes });
  }
  wanted.sort((a, b) => a.bytes - b.bytes || (a.namespace < b.namespace ? -1 : 1));
  const data: Record<string, string> = {};
  let room = LEDGER_BYTES_MAX;
  for (const [index, { namespace, knownFirst }] of wanted.entries()) {
    let share = room / (wanted.length - index) - namespace.length;
    const fitting: string[] = [];
    for (const fact of knownFirst) {
      share -= bytesOf(fact);
      if (share < 0) break;
      fitting.push(fact);
    }
    const text = fitting.sort().join('\n');
    if (text !== '') data[namespace] = text;
    room -= namespace.length + bytesOf(text);
    yield;
  }
  return data;
}

function addTo(sets: Map<string, Set<string>>, key: string, value: string): void {
  sets.set(key, (sets.get(key) ?? new Set()).add(value));
}

/**
 * The size of a text as stored in JSON. For a fact, the two quotes account for the escaped newline
 * that follows it.
 */
const bytesOf = (text: string): number => Buffer.byteLength(JSON.stringify(text));

/** Makes a fact one well-formed line. Facts contain paths, which users choose. */
const asLine = (fact: string): string => fact.replaceAll('\n', ' ').toWellFormed().trim();
