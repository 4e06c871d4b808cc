/**
 * Kinds by name, for the controllers that handle all kinds alike: namespace controller and garbage
 * collector.
 */

import { kindNamed } from '../../../src/client/kind-named.ts';
import type { Client, Informer, KindMap, KindName } from '../../../src/client/types.ts';
import { isEstablished } from '../../../src/resources/apiextensions/names.ts';
import type { KubeObject, ResourceKind } from '../../../src/resources/types.ts';

/** The part of a kind's declaration that matters here. */
export type SweptKind = Pick<ResourceKind, 'group' | 'plural' | 'namespaced'> & {
  /** The kind's name in the client. */
  readonly kind: KindName;
  /** `kind` in ownerReferences to its objects. */
  readonly referredAs: string;
};

type Definition = KindMap['CustomResourceDefinition'];

/** The built-in kinds among `kinds` whose objects are stored. */
export function sweptKinds(kinds: readonly ResourceKind[]): readonly SweptKind[] {
  const stored = kinds.filter(({ computed }) => computed === undefined);
  return stored.map(({ group, plural, namespaced, kind }) => {
    return { group, plural, namespaced, kind: kindNamed(kind), referredAs: kind };
  });
}

/** The kind that a definition declares. */
export function customKindOf({ metadata, spec }: Definition): SweptKind {
  const { group, scope, names } = spec;
  const namespaced = scope === 'Namespaced';
  const kind = kindNamed(metadata.name);
  return { group, plural: names.plural, namespaced, kind, referredAs: names.kind };
}

/** All current kinds, built-in and custom. */
export class KindsInUse {
  readonly #present = new Map<string, { readonly kind: SweptKind; readonly leave: () => void }>();
  /** The kinds by their `kind` in ownerReferences. Kinds of several groups may share that name. */
  readonly #byReference = new Map<string, SweptKind[]>();
  readonly #meet: (kind: SweptKind) => () => void;
  readonly #unsubscribe: () => void;

  /**
   * Calls `meet` for every current and future kind. `meet` returns a cleanup function, which is
   * called when the kind is removed or `stop` is called.
   */
  constructor(
    client: Client,
    builtIn: readonly SweptKind[],
    meet: (kind: SweptKind) => () => void,
  ) {
    this.#meet = meet;
    for (const kind of builtIn) this.add(kind);
    this.#unsubscribe = client.definitionOutlines().subscribe((event) => {
      if (event.type === 'deleted') this.remove(event.key.name);
      else if (isEstablished(event.object)) this.add(customKindOf(event.object));
    });
  }

  /** Adds a kind unless it is present. */
  add(kind: SweptKind): void {
    if (this.#present.has(kind.kind)) return;
    this.#byReference.set(kind.referredAs, [...this.referredAs(kind.referredAs), kind]);
    this.#present.set(kind.kind, { kind, leave: this.#meet(kind) });
  }

  /** Removes a kind by its name in the client. */
  remove(name: string): void {
    const gone = this.#present.get(name);
    if (gone === undefined) return;
    gone.leave();
    this.#present.delete(name);
    const { referredAs } = gone.kind;
    const left = this.referredAs(referredAs).filter((one) => one !== gone.kind);
    if (left.length > 0) this.#byReference.set(referredAs, left);
    else this.#byReference.delete(referredAs);
  }

  /** All current kinds. */
  all(): readonly SweptKind[] {
    return [...this.#present.values()].map(({ kind }) => kind);
  }

  /** A kind by its name in the client. */
  get(name: string): SweptKind | undefined {
    return this.#present.get(name)?.kind;
  }

  /** The kinds with this `kind` in ownerReferences, in any group. */
  referredAs(kind: string): readonly SweptKind[] {
    return this.#byReference.get(kind) ?? [];
  }

  stop(): void {
    this.#unsubscribe();
    for (const { leave } of this.#present.values()) leave();
    this.#present.clear();
  }
}

/** The informer of any kind, typed as metadata only. */
export function metadataInformer(client: Client, kind: KindName): Informer<KubeObject> {
  if (kind === 'CustomResourceDefinition') return client.definitionOutlines();
  return client.informer(kind);
}
