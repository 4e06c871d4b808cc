/**
 * The client within the API server's process: same admission, validation and conflicts as over
 * HTTPS, without encoding. A write resolves once the local replica has applied it, so a
 * controller's informers include its own writes: it does not repeat an action because of a stale
 * cache.
 */

import { type Authorizer, nodeOf, refusal } from '../api/auth/authorizer.ts';
import { asOwnActor } from '../api/auth/own-actors.ts';
import { LiveKinds } from '../api/custom/live-kinds.ts';
import { cloneJson } from '../api/objects/json.ts';
import { notFound } from '../api/status.ts';
import type { ApiVerbs, ObjectAnswer, RequestContext, Target, UserInfo } from '../api/types.ts';
import type { Clock } from '../lib/clock.ts';
import { collect, runInSharedBudget } from '../lib/event-loop/time-budget.ts';
import { parseJson } from '../lib/exact-json.ts';
import type { Instruments } from '../lib/instruments.ts';
import { invariant } from '../lib/invariant.ts';
import type { Logger } from '../lib/logger.ts';
import { Registry } from '../lib/metrics.ts';
import { entropyRandom, type Random } from '../lib/random.ts';
import type { KubeObject, ResourceKind } from '../resources/types.ts';
import type { Store } from '../store/types.ts';
import { type ClientVerbs, componentOf, measuredVerbs } from './client-metrics.ts';
import { readerOf, wholeObjects } from './informer-index.ts';
import { InformerSet } from './informers.ts';
import type {
  Client,
  ClientDeleteOptions,
  ClientListOptions,
  Informer,
  IssuedToken,
  KindMap,
  KindName,
  ObjectKey,
  PatchBody,
  PatchedPart,
  ServiceAccountTokenRequest,
} from './types.ts';

export type LocalClientComponents = {
  readonly verbs: ApiVerbs;
  readonly kinds: readonly ResourceKind[];
  readonly store: Store;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Authorizes the identities of clients. Default: everything is allowed. */
  readonly authorizer?: Authorizer;
  /** Also authorizes the reads of nodes, for calls on behalf of workers. Default false. */
  readonly confinesNodes?: boolean;
  /** Default: seeded from the system's entropy. */
  readonly random?: Random;
  /** Default: a registry of its own. */
  readonly metrics?: Registry;
};

export type ClientIdentity = { readonly user: string; readonly groups: readonly string[] };

/** A client whose informers run until `stop`. */
export interface LocalClient extends Client {
  /** Stops the informers of this client and of all derived ones. */
  stop(): void;
}

const DEFINITION = { group: 'apiextensions.k8s.io', plural: 'customresourcedefinitions' };

/**
 * Creates the client of a process. Derive others with `fenced` and `as`: all share the informers.
 */
export function createLocalClient(
  components: LocalClientComponents,
  identity: ClientIdentity,
): LocalClient {
  const kinds = new Map(components.kinds.map((kind) => [kind.kind, kind]));
  const live = new LiveKinds({ ...components, builtIn: components.kinds });
  const random = components.random ?? entropyRandom();
  const informers = new InformerSet({ ...components, random }, kinds);
  const role = { ...identity, program: PROGRAM };
  const { metrics = new Registry() } = components;
  return new InProcessClient({ components, kinds, live, informers, metrics }, role);
}

/** Default field manager. */
const PROGRAM = 'skein';
const READING: readonly string[] = ['get', 'list', 'watch'];

/** Identity and field manager of a client. */
type Role = ClientIdentity & {
  readonly program: string;
  readonly fence?: NonNullable<RequestContext['fence']>;
};

type Shared = {
  readonly components: LocalClientComponents;
  readonly kinds: ReadonlyMap<string, ResourceKind>;
  readonly live: LiveKinds;
  readonly informers: InformerSet;
  readonly metrics: Registry;
};

type Resource = { readonly group: string; readonly plural: string };
type Scope = {
  readonly [K in 'namespace' | 'name' | 'subresource']?: string | undefined;
};

class InProcessClient implements LocalClient {
  readonly instruments: Instruments;
  readonly #verbs: ClientVerbs;
  readonly #shared: Shared;
  readonly #role: Role;
  readonly #user: UserInfo;
  /** Informers that this client is authorized to use. */
  readonly #informers = new Map<string, Informer<unknown>>();
  /** True once this client was authorized to watch CustomResourceDefinitions. */
  #seesDefinitions = false;

  constructor(shared: Shared, role: Role) {
    this.#shared = shared;
    this.#role = role;
    this.#user = asOwnActor({ name: role.user, groups: role.groups });
    this.instruments = shared.metrics.instruments(componentOf(role.user));
    this.#verbs = measuredVerbs(shared.components.verbs, this.instruments, shared.components.clock);
  }

  async get<K extends KindName>(
    kind: K,
    key: ObjectKey,
    options: { readonly subresource?: 'scale' } = {},
  ): Promise<KindMap[K]> {
    const target = this.#permitted('get', this.#target(kind, key, options.subresource));
    return this.#object(await this.#verbs.get(this.#context(), target));
  }

  async list<K extends KindName>(
    kind: K,
    options: ClientListOptions = {},
  ): Promise<{ readonly items: readonly KindMap[K][]; readonly resourceVersion: string }> {
    const { namespace, ...selection } = options;
    const all = this.#target(kind, namespace === undefined ? {} : { namespace });
    const target = this.#permitted('list', all);
    const answer = await this.#verbs.list(this.#context(), target, selection);
    const read = readerOf(wholeObjects<KindMap[K]>(), answer.items.length);
    const items = await runInSharedBudget(
      this.#shared.components,
      collect(answer.items.values().map(read)),
    );
    return { items, resourceVersion: String(answer.revision) };
  }

  async create<K extends KindName>(kind: K, object: KindMap[K]): Promise<KindMap[K]> {
    const { namespace } = (object as KubeObject).metadata;
    const scope = this.#target(kind, namespace === undefined ? {} : { namespace });
    const target = this.#permitted('create', scope);
    const context = this.#context();
    return this.#object(await this.#verbs.create(context, target, cloneJson(object)));
  }

  update<K extends KindName>(kind: K, object: KindMap[K]): Promise<KindMap[K]> {
    return this.#update(kind, object, undefined);
  }

  updateStatus<K extends KindName>(kind: K, object: KindMap[K]): Promise<KindMap[K]> {
    return this.#update(kind, object, 'status');
  }

  async patch<K extends KindName>(
    kind: K,
    key: ObjectKey,
    patch: PatchBody,
    options: { readonly subresource?: PatchedPart } = {},
  ): Promise<KindMap[K]> {
    const target = this.#permitted('patch', this.#target(kind, key, options.subresource));
    return this.#object(await this.#verbs.patch(this.#context(), target, patch));
  }

  async delete<K extends KindName>(
    kind: K,
    key: ObjectKey,
    options: ClientDeleteOptions = {},
  ): Promise<void> {
    const target = this.#permitted('delete', this.#target(kind, key));
    await this.#verbs.delete(this.#context(), target, options);
  }

  async bind(pod: ObjectKey, node: string, uid?: string): Promise<void> {
    const body = {
      apiVersion: 'v1',
      kind: 'Binding',
      metadata: { ...pod, ...(uid === undefined ? {} : { uid }) },
      target: { apiVersion: 'v1', kind: 'Node', name: node },
    };
    const target = this.#permitted('create', this.#target('Pod', pod, 'binding'));
    await this.#verbs.create(this.#context(), target, body);
  }

  async evict(pod: ObjectKey, uid: string): Promise<void> {
    const deleteOptions = { preconditions: { uid } };
    const body = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: pod, deleteOptions };
    const target = this.#permitted('create', this.#target('Pod', pod, 'eviction'));
    await this.#verbs.create(this.#context(), target, body);
  }

  async finalize(namespace: KindMap['Namespace']): Promise<void> {
    await this.#update('Namespace', namespace, 'finalize');
  }

  async requestToken(
    account: ObjectKey,
    request: ServiceAccountTokenRequest,
  ): Promise<IssuedToken> {
    const { pod, secret, audiences, expirationSeconds } = request;
    const body = {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenRequest',
      spec: {
        audiences: [...audiences],
        expirationSeconds,
        ...(pod && { boundObjectRef: { apiVersion: 'v1', kind: 'Pod', ...pod } }),
        ...(secret && { boundObjectRef: { apiVersion: 'v1', kind: 'Secret', ...secret } }),
      },
    };
    const target = this.#permitted('create', this.#target('ServiceAccount', account, 'token'));
    const answer = await this.#verbs.create(this.#context(), target, body);
    const { status } = this.#object<{ status: { token: string; expirationTimestamp: string } }>(
      answer,
    );
    return { token: status.token, expiresAtMs: Date.parse(status.expirationTimestamp) };
  }

  informer<K extends KindName>(kind: K): Informer<KindMap[K]> {
    const known = this.#informers.get(kind);
    if (known !== undefined) return known as Informer<KindMap[K]>;
    this.#authorizeInformer(this.#resourceOf(kind));
    const informer = this.#shared.informers.informer(kind);
    this.#informers.set(kind, informer);
    return informer;
  }

  definitionOutlines(): Informer<KindMap['CustomResourceDefinition']> {
    if (!this.#seesDefinitions) this.#authorizeInformer(DEFINITION);
    this.#seesDefinitions = true;
    return this.#shared.informers.definitionOutlines();
  }

  fenced(name: string, term: number): LocalClient {
    return new InProcessClient(this.#shared, { ...this.#role, fence: { name, term } });
  }

  named(program: string): LocalClient {
    return new InProcessClient(this.#shared, { ...this.#role, program });
  }

  as(user: string, groups: readonly string[]): LocalClient {
    return new InProcessClient(this.#shared, { ...this.#role, user, groups });
  }

  stop(): void {
    this.#shared.informers.stop();
  }

  #context(): RequestContext {
    const { program, fence } = this.#role;
    return {
      user: this.#user,
      warnings: [],
      fieldManager: program,
      fieldValidation: 'Ignore',
      ...(fence === undefined ? {} : { fence }),
    };
  }

  /** Authorizes the client's identity for the target. Throws 403 if it is refused. */
  #permitted(verb: string, target: Target): Target {
    const { kind, namespace, name, subresource } = target;
    this.#authorize(verb, kind, { namespace, name, subresource });
    return target;
  }

  #authorize(verb: string, { group, plural }: Resource, scope: Scope = {}): void {
    const { authorizer, confinesNodes = false } = this.#shared.components;
    if (authorizer === undefined) return;
    const { user, groups } = this.#role;
    // The node agents of a replica may read everything: it has the whole store anyway.
    const isFree = !confinesNodes && READING.includes(verb);
    if (isFree && nodeOf({ name: user, groups }) !== undefined) return;
    const { name = '', subresource = '' } = scope;
    // A Namespace is authorized within itself, as over HTTPS.
    const { namespace = group === '' && plural === 'namespaces' ? name : '' } = scope;
    const asked = { verb, group, resource: plural, subresource, namespace, name };
    const attributes = { user: { name: user, groups }, ...asked };
    const decision = authorizer.authorize(attributes);
    if (!decision.allowed) throw refusal(attributes, decision);
  }

  #authorizeInformer(resource: Resource): void {
    for (const verb of ['list', 'watch']) this.#authorize(verb, resource);
  }

  /**
   * Returns the group and plural of a kind. For a custom resource they are parsed from the name of
   * its CustomResourceDefinition, so the definition need not exist.
   */
  #resourceOf(name: string): Resource {
    const kind = this.#shared.kinds.get(name);
    if (kind !== undefined) return kind;
    const [plural = '', ...group] = name.split('.');
    return { group: group.join('.'), plural };
  }

  #target(name: KindName, key: Partial<ObjectKey>, subresource?: string): Target {
    const kind = this.#kindOf(name);
    // A namespace given for a cluster-scoped kind is ignored, as in kubectl.
    const { namespace, ...rest } = key;
    return {
      kind,
      ...rest,
      ...(kind.namespaced && namespace !== undefined ? { namespace } : {}),
      ...(subresource === undefined ? {} : { subresource }),
    };
  }

  /**
   * A CustomResourceDefinition may be deleted while its objects are in use; a built-in kind always
   * exists.
   */
  #kindOf(name: string): ResourceKind {
    const { kinds, live } = this.#shared;
    const kind = kinds.get(name) ?? live.customResource(name)?.stored;
    if (kind === undefined && name.includes('.')) throw notFound(DEFINITION, name);
    invariant(kind !== undefined, 'a client is asked for a declared kind', { name });
    return kind;
  }

  async #update<K extends KindName>(
    kind: K,
    object: KindMap[K],
    subresource: 'status' | 'finalize' | undefined,
  ): Promise<KindMap[K]> {
    const { namespace, name } = (object as KubeObject).metadata;
    const key = namespace === undefined ? { name } : { namespace, name };
    const target = this.#permitted('update', this.#target(kind, key, subresource));
    const context = this.#context();
    return this.#object(await this.#verbs.update(context, target, withoutOwners(object)));
  }

  #object<T>(answer: ObjectAnswer): T {
    return (answer.item?.object ?? parseJson(answer.bytes.toString('utf8'))) as T;
  }
}

/**
 * Returns a copy without managedFields: the server sets them, and they are half the size of many
 * objects.
 */
function withoutOwners(object: KubeObject): KubeObject {
  const { managedFields: _owners, ...metadata } = object.metadata;
  return cloneJson({ ...object, metadata });
}
