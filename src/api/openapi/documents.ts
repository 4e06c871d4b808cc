/**
 * The OpenAPI documents: version 2 as one, version 3 as one per group version with an index. Each
 * is written when first requested, under a time budget, and cached by ETag. The ETag of custom
 * resources follows from their definitions: neither the index nor a client with a current copy
 * requires reading their schemas.
 */

import { createHash } from 'node:crypto';
import { type Clock, systemClock } from '../../lib/clock.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { KUBERNETES_VERSION } from '../../lib/version.ts';
import type { ResourceKind } from '../../resources/types.ts';
import { REVIEW_RESOURCES, type ReviewResource } from '../auth/reviews.ts';
import type { KindCatalog, Serving } from '../discovery/catalog.ts';
import { type Document, documentOf } from '../discovery/documents.ts';
import { holdsDocument, type Pieces, sendDocument } from '../http/documents.ts';
import type { Exchange } from '../http/exchange.ts';
import { mediaRanges } from '../http/negotiate.ts';
import { failure } from '../status.ts';
import type { Dialect } from './custom-schemas.ts';
import { DocumentCache, type Planned } from './document-cache.ts';
import {
  documentPieces,
  type Part,
  packPart,
  type V2Part,
  type WriterOptions,
  writePart,
} from './document-writer.ts';
import { joinPieces, type Pause } from './members.ts';
import { REVIEW_VERSION } from './paths.ts';
import { encodeInWorker } from './protobuf.ts';
import { unsupportedChaosParts } from './unsupported-chaos.ts';
import { OPENAPI_PROTOBUF, OPENAPI_PROTOBUF_ASKED } from './v2-protobuf.ts';
import { OPENAPI_V3_PROTOBUF, OPENAPI_V3_PROTOBUF_ASKED } from './v3-protobuf.ts';

/** A group version of an aggregated API; it hides a local one. Neither method rejects. */
export interface RemoteOpenApi {
  /** `/apis/<group>/<version>` */
  readonly path: string;
  v2Part(): Promise<V2Part | undefined>;
  /** The hash of its version 3 document, which may be empty; undefined without a document. */
  v3Hash(): Promise<string | undefined>;
}

const V2 = '/openapi/v2';
const V3 = '/openapi/v3';

type Form = 'json' | 'protobuf';
/** The ETag of a group version's document, valid as long as its kinds are the same. */
type Tagged = { readonly kinds: readonly ResourceKind[]; readonly etag: string };

/** A group version with its ETag. */
type Served = {
  readonly name: string;
  readonly etag: string;
  readonly servings: readonly Serving[];
};

/** Serves /openapi/v2 and /openapi/v3. */
export class OpenApiDocuments {
  readonly #catalog: KindCatalog;
  readonly #clock: Clock;
  readonly #info: object;
  readonly #written: DocumentCache<Pieces>;
  /** The parts of version 2: the built-in kinds, and the custom ones of each group version. */
  readonly #parts: DocumentCache<Part>;
  readonly #tags = new Map<string, Tagged>();

  constructor(catalog: KindCatalog, skeinVersion: string, clock: Clock = systemClock) {
    this.#catalog = catalog;
    this.#clock = clock;
    this.#written = new DocumentCache(clock);
    this.#parts = new DocumentCache(clock);
    const { major, minor, patch } = KUBERNETES_VERSION;
    this.#info = {
      title: 'Kubernetes',
      version: `v${major}.${minor}.${patch}+skein${skeinVersion}`,
    };
  }

  /** The number of documents in memory. */
  get held(): number {
    return this.#written.size;
  }

  /** Serves a request below /openapi; false if there is no such document. Throws 406. */
  async serve(exchange: Exchange, remote: readonly RemoteOpenApi[]): Promise<boolean> {
    const path = exchange.path.endsWith('/') ? exchange.path.slice(0, -1) : exchange.path;
    if (path !== V2 && path !== V3 && !path.startsWith(`${V3}/`)) return false;
    const isV2 = path === V2;
    const { accept } = exchange.request.headers;
    const form = formOf(accept, isV2 ? OPENAPI_PROTOBUF_ASKED : OPENAPI_V3_PROTOBUF_ASKED);
    // The index is not an OpenAPI document, and has only one format.
    if (path === V3) {
      await sendDocument(exchange, await this.index(remote));
      return true;
    }
    const json = isV2 ? await this.#planV2(remote) : await this.#planV3(path.slice(V3.length + 1));
    if (json === undefined) return false;
    const immutable = !isV2 && exchange.query.text('hash') === json.etag;
    const planned = form === 'json' ? json : this.#inProtobuf(json, isV2 ? 'v2' : 'v3');
    const inProtobuf = isV2 ? OPENAPI_PROTOBUF : OPENAPI_V3_PROTOBUF;
    const contentType = form === 'json' ? 'application/json' : inProtobuf;
    const { etag } = planned;
    const bytes = holdsDocument(exchange.request, etag) ? [] : await this.#written.get(planned);
    await sendDocument(exchange, { etag, bytes }, { immutable, contentType });
    return true;
  }

  /** The local API in version 2. */
  async v2(): Promise<Document> {
    return this.#documentOf(await this.#planV2([]));
  }

  /** The index of the version 3 documents. */
  async index(remote: readonly RemoteOpenApi[] = []): Promise<Document> {
    const paths: Record<string, object> = {};
    for (const name of this.#names(remote)) {
      const etag = await this.#tagOf(name, this.#servings(name));
      paths[name] = { serverRelativeURL: `${V3}/${name}?hash=${etag}` };
    }
    const hashes = await Promise.all(remote.map((one) => one.v3Hash()));
    for (const [index, { path }] of remote.entries()) {
      const hash = hashes[index];
      if (hash === undefined) continue;
      paths[path.slice(1)] = { serverRelativeURL: `${V3}${path}${hash && `?hash=${hash}`}` };
    }
    return documentOf({ paths });
  }

  /** The document of `api/v1` or `apis/<group>/<version>`; undefined if nothing is served there. */
  async groupVersion(name: string): Promise<Document | undefined> {
    const planned = await this.#planV3(name);
    return planned && this.#documentOf(planned);
  }

  async #documentOf(planned: Planned<Pieces>): Promise<Document> {
    const bytes = await joinPieces(await this.#written.get(planned), this.#slices());
    return { bytes, etag: planned.etag };
  }

  async #planV2(remote: readonly RemoteOpenApi[]): Promise<Planned<Pieces>> {
    const parts = (await Promise.all(remote.map((one) => one.v2Part()))).flatMap(
      (one) => one ?? [],
    );
    const all: Served[] = [];
    for (const name of this.#names(remote)) {
      const servings = this.#servings(name);
      all.push({ name, servings, etag: await this.#tagOf(name, servings) });
    }
    const tags = [
      ...parts.map(({ etag }) => etag),
      ...all.flatMap(({ name, etag }) => [name, etag]),
    ];
    return { name: V2, etag: hashOf([V2, ...tags]), write: () => this.#writeV2(all, parts) };
  }

  async #planV3(name: string): Promise<Planned<Pieces> | undefined> {
    const servings = this.#servings(name);
    if (servings.length === 0 && reviewsOf(name).length === 0) return undefined;
    const etag = await this.#tagOf(name, servings);
    return { name, etag, write: async () => [await this.#writeV3(name, servings)] };
  }

  #inProtobuf(json: Planned<Pieces>, dialect: Dialect): Planned<Pieces> {
    const write = async () => [await encodeInWorker((await this.#documentOf(json)).bytes, dialect)];
    return { name: `${json.name} protobuf`, etag: hashOf([json.etag, 'protobuf']), write };
  }

  /**
   * Writes the version 2 document. If names collide, local types replace those of aggregated APIs,
   * and built-in types replace those of custom resources.
   */
  async #writeV2(all: readonly Served[], remote: readonly Part[]): Promise<Pieces> {
    const options = this.#writerOptions('v2');
    const reviews = all.flatMap(({ name }) => reviewsOf(name));
    const fixed = all.flatMap(({ servings }) => servings).filter(({ kind }) => !kind.custom);
    // The built-in kinds never change, but an aggregated API may hide some, so the cached part
    // depends on which group versions are shown.
    const shown = hashOf([
      ...fixed.map(({ kind, served = kind }) => `${served.group}/${served.version}`),
      ...reviews.map(({ group }) => group),
    ]);
    this.#parts.retain(new Set([V2, ...all.map(({ name }) => name)]));
    const builtIn = await this.#parts.get({
      name: V2,
      etag: shown,
      write: async () => packPart(await writePart(fixed, options, reviews), options.pause),
    });
    const parts = [...remote];
    for (const { name, etag, servings } of all) {
      const custom = servings.filter(({ kind }) => kind.custom);
      if (custom.length === 0) continue;
      const write = async () => packPart(await writePart(custom, options), options.pause, builtIn);
      parts.push(await this.#parts.get({ name, etag: shown + etag, write }));
    }
    return documentPieces([...parts, builtIn], options);
  }

  async #writeV3(name: string, servings: readonly Serving[]): Promise<Buffer> {
    const options = this.#writerOptions('v3');
    const own = await writePart(servings, options, reviewsOf(name));
    const parts = [...unsupportedChaosParts(servings), own];
    return joinPieces(documentPieces(parts, options), options.pause);
  }

  #writerOptions(dialect: Dialect): WriterOptions {
    return { dialect, info: this.#info, pause: this.#slices() };
  }

  /**
   * Built-in kinds depend on the release: the ETag is the hash of the document's text. Custom
   * resources depend on their definitions and, through the ETag of the core group, on how this
   * release writes them.
   */
  async #tagOf(name: string, servings: readonly Serving[]): Promise<string> {
    const states = servings.flatMap(({ kind }) => stateOf(kind));
    if (states.length > 0 && states.length === servings.length) {
      const core = 'api/v1';
      return hashOf([await this.#tagOf(core, this.#servings(core)), name, ...states]);
    }
    const kinds = servings.map(({ kind }) => kind);
    const known = this.#tags.get(name);
    if (known !== undefined && sameItems(known.kinds, kinds)) return known.etag;
    const { etag } = documentOf(await this.#writeV3(name, servings));
    this.#tags.set(name, { kinds, etag });
    return etag;
  }

  /** All group versions with kinds or reviews, unless they are hidden. */
  #names(remote: readonly RemoteOpenApi[]): string[] {
    const names = this.#catalog.groups().flatMap(({ group, versions }) => {
      return versions.map((version) =>
        group === '' ? `api/${version}` : `apis/${group}/${version}`,
      );
    });
    const all = new Set([...names, ...REVIEW_RESOURCES.map(documentNameOf)]);
    return [...all].filter((name) => !remote.some(({ path }) => path === `/${name}`));
  }

  #servings(name: string): readonly Serving[] {
    const [root, ...rest] = name.split('/');
    const [group, version] = root === 'api' ? ['', ...rest] : rest;
    if (group === undefined || version === undefined) return [];
    return this.#catalog.servings(group, version);
  }

  /**
   * Returns a function that yields to the event loop when the time budget is spent. The budget is
   * shared, because the index writes many documents, and separate budgets would add up in one turn.
   */
  #slices(): Pause {
    const timeBudget = TimeBudget.shared(this.#clock, 'readers');
    let slicesUsed = 0;
    return async () => {
      while (timeBudget.isSpent) await timeBudget.yieldNow(++slicesUsed);
    };
  }
}

const documentNameOf = ({ group }: ReviewResource): string => `apis/${group}/${REVIEW_VERSION}`;

function reviewsOf(name: string): readonly ReviewResource[] {
  return REVIEW_RESOURCES.filter((review) => documentNameOf(review) === name);
}

/** The state of the definition that a document depends on; empty for a built-in kind. */
function stateOf({ custom, kind, listKind }: ResourceKind): string[] {
  return custom === undefined ? [] : [[custom.definition, custom.state, kind, listKind].join(' ')];
}

function sameItems(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index]);
}

function hashOf(texts: readonly string[]): string {
  return createHash('sha256').update(texts.join('\n')).digest('hex').toUpperCase();
}

/** The negotiated format; `protobuf` are its media types. Throws 406 if none is supported. */
function formOf(accept: string | undefined, protobuf: ReadonlySet<string>): Form {
  if (accept === undefined || accept === '') return 'json';
  for (const { type } of mediaRanges(accept)) {
    if (type === 'application/json' || type === '*/*' || type === 'application/*') return 'json';
    if (protobuf.has(type)) return 'protobuf';
  }
  throw failure(
    406,
    'NotAcceptable',
    'OpenAPI documents are served as application/json and in protobuf',
  );
}
