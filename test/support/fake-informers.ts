/** Informers filled by tests, for agents whose tests concern the kernel rather than the API. */

import type {
  Client,
  Informer,
  InformerEvent,
  KindMap,
  ObjectKey,
} from '../../src/client/types.ts';
import { abortableWait } from '../../src/lib/async.ts';
import { Instruments } from '../../src/lib/instruments.ts';
import type { KubeObject } from '../../src/resources/types.ts';

class FakeInformer implements Informer<KubeObject> {
  readonly #view: View;
  readonly #objects = new Map<string, KubeObject>();
  readonly #indexes = new Map<string, (object: KubeObject) => readonly string[]>();
  readonly #listeners = new Set<(event: InformerEvent<KubeObject>) => void>();

  constructor(view: View) {
    this.#view = view;
  }

  get synced(): boolean {
    return this.#view.complete;
  }

  whenSynced(signal?: AbortSignal): Promise<void> {
    return abortableWait(this.#view.whenComplete, signal);
  }

  whenIndexed(signal?: AbortSignal): Promise<void> {
    return this.whenSynced(signal);
  }

  get(key: { readonly namespace?: string | undefined; readonly name: string }) {
    return this.#objects.get(`${key.namespace ?? ''}/${key.name}`);
  }

  list(namespace?: string): readonly KubeObject[] {
    const all = [...this.#objects.values()];
    return namespace === undefined ? all : all.filter((o) => o.metadata.namespace === namespace);
  }

  scan(namespace?: string) {
    return this.list(namespace).values();
  }

  keys(namespace?: string) {
    return this.scan(namespace).map(({ metadata }) => metadata);
  }

  scanIndex(index: string, value: string) {
    return this.byIndex(index, value).values();
  }

  byIndex(index: string, value: string): readonly KubeObject[] {
    const extract = this.#indexes.get(index);
    return this.list().filter((object) => extract?.(object).includes(value));
  }

  countByIndex(index: string, value: string): number {
    return this.byIndex(index, value).length;
  }

  addIndex(index: string, extract: (object: KubeObject) => readonly string[]): void {
    this.#indexes.set(index, extract);
  }

  subscribe(listener: (event: InformerEvent<KubeObject>) => void): () => void {
    this.#listeners.add(listener);
    for (const object of this.list()) listener({ type: 'added', key: object.metadata, object });
    return () => this.#listeners.delete(listener);
  }

  put(object: KubeObject): void {
    const previous = this.#objects.get(keyOf(object));
    this.#objects.set(keyOf(object), object);
    const now = { key: object.metadata, object };
    this.#tell(previous ? { type: 'modified', ...now, previous } : { type: 'added', ...now });
  }

  remove(object: KubeObject): void {
    if (this.#objects.delete(keyOf(object)))
      this.#tell({ type: 'deleted', key: object.metadata, object });
  }

  #tell(event: InformerEvent<KubeObject>): void {
    for (const listener of this.#listeners) listener(event);
  }
}

const keyOf = ({ metadata }: KubeObject): string => `${metadata.namespace ?? ''}/${metadata.name}`;

/** Whether the informers have synced; shared by all kinds. */
class View {
  complete = false;
  readonly #completed = Promise.withResolvers<void>();
  readonly whenComplete = this.#completed.promise;

  finish(): void {
    this.complete = true;
    this.#completed.resolve();
  }
}

export class FakeInformers {
  /** The events that were written, a repeated one each time. */
  readonly events: KindMap['Event'][] = [];
  readonly #view = new View();
  readonly #informers = new Map<string, FakeInformer>();

  /** @param options `synced` false: the informers have not synced until `sync`. Default true. */
  constructor(options: { readonly synced?: boolean } = {}) {
    if (options.synced ?? true) this.sync();
  }

  /** Marks the informers as synced. */
  sync(): void {
    this.#view.finish();
  }

  /** A client that supports `informer`, as any user, and writes events. */
  get client(): Client {
    return this.clientWith({});
  }

  /** The same with further methods. */
  clientWith(methods: object): Client {
    const client = {
      informer: (kind: string) => this.#of(kind),
      instruments: new Instruments(),
      as: () => client,
      named: () => client,
      create: async (_kind: 'Event', event: KindMap['Event']) => void this.events.push(event),
      patch: async (_kind: 'Event', { name }: ObjectKey) => {
        this.events.push(...this.events.filter(({ metadata }) => metadata.name === name).slice(-1));
      },
      ...methods,
    } as unknown as Client;
    return client;
  }

  put<T extends KubeObject>(kind: string, object: T): void {
    this.#of(kind).put(object);
  }

  remove(object: KubeObject): void {
    for (const informer of this.#informers.values()) informer.remove(object);
  }

  #of(kind: string): FakeInformer {
    const informer = this.#informers.get(kind) ?? new FakeInformer(this.#view);
    this.#informers.set(kind, informer);
    return informer;
  }
}
