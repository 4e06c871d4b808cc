/**
 * Objects and lists as responses, in the negotiated representation. Stored bytes are sent unchanged
 * where possible; whole lists are built at most once per change.
 */

import { stringify } from 'yaml';
import type { Clock } from '../../lib/clock.ts';
import { parseJson } from '../../lib/exact-json.ts';
import type { StoredObject, StoreReader } from '../../store/types.ts';
import { apiVersionOf } from '../objects/encode.ts';
import { formOf } from '../objects/versions.ts';
import { ListForm } from '../protobuf/list.ts';
import { packageOf } from '../status.ts';
import {
  includeObjectOf,
  partialMetadata,
  scaleTable,
  type TableOptions,
  table,
  tableHead,
  tableKindOf,
  tableRow,
} from '../table/table.ts';
import type { ApiVerbs, ListAnswer, ObjectAnswer, Target } from '../types.ts';
import { drained } from './drain.ts';
import { notAcceptable } from './errors.ts';
import type { Exchange } from './exchange.ts';
import type { ListTicket } from './list-budget.ts';
import {
  JSON_LIST,
  ListCache,
  listBody,
  listHead,
  listMetadata,
  PROTOBUF_LIST,
  type Punctuation,
  sizeOf,
  WHOLE_LIST_BYTES_MAX,
} from './list-bytes.ts';
import { measureItems, streamList } from './list-stream.ts';
import { PROTOBUF, type Representation } from './negotiate.ts';
import { METADATA_LISTS, messageOf, ProtobufObjects } from './protobuf-objects.ts';
import { send, sendFormatted } from './respond.ts';
import { YAML_STYLE } from './yaml.ts';

/**
 * Above this many items, tables and metadata are built while they are sent, since each item must be
 * parsed.
 */
const SHAPED_ITEMS_MAX = 1_000;
/**
 * Tables and metadata are also built while they are sent if the items have more bytes than this: a
 * CustomResourceDefinition can have a megabyte.
 */
const SHAPED_BYTES_MAX = 2 * 1024 * 1024;

/** Above this many items, protobuf is encoded while it is sent. */
const ENCODED_ITEMS_MAX = 4_000;
/** Above this many items, YAML is written item by item. */
const YAML_ITEMS_MAX = 50;
/** Maximum bytes that are written as YAML in one turn. */
const YAML_BYTES_MAX = 256 * 1024;

/** A streamed list gives up its flow control seats once it has waited this long for its client. */
const SEATED_WAIT_MS = 1_000;

export type AnswerComponents = {
  readonly verbs: Pick<ApiVerbs, 'bytesOf'>;
  readonly store: Pick<StoreReader, 'changedAt' | 'count'>;
  readonly clock: Clock;
};

/** The result of a list, as it is sent. */
export type Listed = {
  readonly answer: ListAnswer;
  /** True for an unfiltered list of the whole path. */
  readonly complete: boolean;
  readonly ticket: ListTicket;
};

/** One list in one representation. */
type Listing = {
  readonly punctuation: Punctuation;
  /** Everything before the items, whose size is given. */
  readonly head: (itemsBytes: number) => Buffer;
  readonly bytesOf: (item: StoredObject) => Buffer;
  /** Takes too much time or memory to be built before it is sent. */
  readonly isLong: boolean;
  /** Cache key of the body; absent: not worth caching. */
  readonly id?: string;
};

type Asked = {
  readonly exchange: Exchange;
  readonly target: Target;
  readonly representation: Representation;
};

/** Larger items stay JSON, which is valid YAML: converting a megabyte would take a second. */
const BLOCK_BYTES_MAX = 32 * 1024;

type JsonListing = {
  readonly head: (itemsBytes: number) => Buffer;
  readonly bytesOf: (item: StoredObject) => Buffer;
  readonly punctuation: Punctuation;
};

/** Sends the results of the verbs. */
export class Answers {
  readonly #components: AnswerComponents;
  readonly #lists = new ListCache();
  /** Shared with watches: an object is encoded once for all. */
  readonly protobuf: ProtobufObjects;

  constructor(components: AnswerComponents) {
    this.#components = components;
    this.protobuf = new ProtobufObjects(components.verbs);
  }

  /** Sends one object, Status or Scale. */
  sendObject(
    exchange: Exchange,
    target: Target,
    representation: Representation,
    answer: ObjectAnswer,
  ): Promise<void> | undefined {
    const { response, warnings } = exchange;
    const { item, code } = answer;
    const asked = { exchange, target, representation };
    if (item === undefined) {
      const isRow = representation.shape === 'Table' && target.subresource === 'scale';
      const body = isRow ? scaleTable(this.#tableOptions(asked), answer.bytes) : answer.bytes;
      return sendFormatted(response, code, representation, [body], warnings);
    }
    if (representation.shape === 'PartialObjectMetadataList') throw notAList(target);
    if (representation.format === 'protobuf') {
      const parts = this.protobuf.enveloped(target, representation, item);
      return send(response, code, PROTOBUF, parts, warnings);
    }
    if (representation.shape === 'Object') {
      return sendFormatted(response, code, representation, [answer.bytes], warnings);
    }
    const metadata = listMetadata({ revision: item.revision });
    const body =
      representation.shape === 'Table'
        ? table(this.#tableOptions(asked), [item], metadata)
        : Buffer.from(partialMetadata(item, representation.metaVersion));
    return sendFormatted(response, code, representation, [body], warnings);
  }

  /** Sends a list: whole if it is short and its ticket allows that, and otherwise as a stream. */
  async sendList(
    exchange: Exchange,
    target: Target,
    representation: Representation,
    { answer, complete, ticket }: Listed,
  ): Promise<void> {
    const { response, warnings } = exchange;
    const { items } = answer;
    const listing = this.#listingOf({ exchange, target, representation }, answer, ticket);
    if (listing.isLong) return this.#stream(exchange, representation, items, listing);
    const body = this.#bodyOf(target, answer, listing, complete);
    const parts = [listing.head(body.length), body];
    if (representation.format === 'protobuf') {
      return send(response, 200, PROTOBUF, parts, warnings);
    }
    return sendFormatted(response, 200, representation, parts, warnings);
  }

  /** The columns and cells that a table of the target has now. */
  tableKindOf({ kind }: Target): TableOptions['kind'] {
    return tableKindOf(kind, this.#components.store);
  }

  #listingOf(asked: Asked, answer: ListAnswer, ticket: ListTicket): Listing {
    const listing = this.#jsonListingOf(asked, answer);
    const { items } = answer;
    const bytes = sizeOf(items);
    const isYaml = asked.representation.format === 'yaml';
    const isLong =
      listing.isLong ||
      bytes > WHOLE_LIST_BYTES_MAX ||
      (isYaml && (items.length > YAML_ITEMS_MAX || bytes > YAML_BYTES_MAX)) ||
      !ticket.mayBuild(bytes);
    if (!isLong) return listing;
    return { ...(isYaml ? inYaml(listing) : listing), isLong };
  }

  /** In JSON, from which YAML is made, or in protobuf. */
  #jsonListingOf(asked: Asked, answer: ListAnswer): Listing {
    const { target, representation } = asked;
    if (representation.shape === 'PartialObjectMetadata') {
      const { kind } = target;
      const list = `*${packageOf(kind)}.${kind.listKind}`;
      throw notAcceptable(
        `you requested PartialObjectMetadata, but the requested object is a list (${list})`,
      );
    }
    if (representation.format === 'protobuf') return this.#protobufListing(asked, answer);
    if (representation.shape !== 'Object') return this.#shapedListing(asked, answer);
    const metadata = listMetadata(answer);
    const apiVersion = apiVersionOf(target.served ?? target.kind);
    return {
      punctuation: JSON_LIST,
      head: () => listHead(target.kind.listKind, apiVersion, metadata),
      bytesOf: (item) => this.#components.verbs.bytesOf(target, item),
      isLong: false,
      id: formOf(target),
    };
  }

  /** Table rows or metadata as JSON. */
  #shapedListing(asked: Asked, answer: ListAnswer): Listing {
    const { shape, format, metaVersion } = asked.representation;
    const metadata = listMetadata(answer);
    const { items } = answer;
    const isLong =
      format === 'json' && (items.length > SHAPED_ITEMS_MAX || sizeOf(items) > SHAPED_BYTES_MAX);
    if (shape === 'Table') {
      const options = this.#tableOptions(asked);
      return {
        punctuation: JSON_LIST,
        head: () => Buffer.from(tableHead(options, metadata, true)),
        bytesOf: (item) => Buffer.from(tableRow(options, item)),
        isLong,
      };
    }
    return {
      punctuation: JSON_LIST,
      head: () => listHead('PartialObjectMetadataList', `meta.k8s.io/${metaVersion}`, metadata),
      bytesOf: (item) => Buffer.from(partialMetadata(item, metaVersion)),
      isLong,
    };
  }

  #protobufListing({ target, representation }: Asked, answer: ListAnswer): Listing {
    const metadata: object = JSON.parse(listMetadata(answer));
    const message = representation.shape === 'Object' ? messageOf(target) : undefined;
    const form =
      message === undefined
        ? METADATA_LISTS[representation.metaVersion]
        : new ListForm(apiVersionOf(target.served ?? target.kind), target.kind.listKind);
    return {
      punctuation: PROTOBUF_LIST,
      head: (itemsBytes) => form.head(metadata, itemsBytes),
      bytesOf: (item) =>
        message === undefined
          ? this.protobuf.metadata(item, form)
          : this.protobuf.object(target, item, message),
      isLong: answer.items.length > ENCODED_ITEMS_MAX,
      id: `protobuf ${form.apiVersion}`,
    };
  }

  /**
   * The encoded items of a list. A complete list is cached until its resource changes. The cache is
   * bypassed if the resource has changed since the list's revision, and for computed objects, whose
   * changes have no revision.
   */
  #bodyOf(target: Target, answer: ListAnswer, listing: Listing, complete: boolean): Buffer {
    const { group, plural, computed } = target.kind;
    const make = () => listBody(answer.items, listing.bytesOf, listing.punctuation);
    if (!complete || listing.id === undefined || computed !== undefined) return make();
    const { store } = this.#components;
    const prefix = `/${group === '' ? 'core' : group}/${plural}/`;
    const changedAt = store.changedAt(prefix);
    if (changedAt > answer.revision) return make();
    const id = `${listing.id} ${prefix} ${target.namespace ?? '*'}`;
    const known = this.#lists.get(id, changedAt);
    if (known !== undefined) return known;
    const body = make();
    this.#lists.put(id, changedAt, body);
    return body;
  }

  async #stream(
    { response, warnings, signal, begun }: Exchange,
    { format }: Representation,
    items: readonly StoredObject[],
    { head, bytesOf, punctuation }: Listing,
  ): Promise<void> {
    const { clock } = this.#components;
    // Protobuf needs the length of a list before its content.
    const length = format === 'protobuf' ? await measureItems(items, bytesOf) : 0;
    return streamList(response, head(length), items, {
      contentType: CONTENT_TYPES[format],
      punctuation,
      bytesOf,
      warnings,
      drained: (stream) => {
        const timer = begun && clock.after(SEATED_WAIT_MS, begun);
        return drained(stream, clock, { signal }).finally(() => timer?.cancel());
      },
    });
  }

  #tableOptions({ exchange, target, representation }: Asked): TableOptions {
    const { verbs, clock } = this.#components;
    return {
      kind: this.tableKindOf(target),
      metaVersion: representation.metaVersion,
      include: includeObjectOf(exchange.query.text('includeObject')),
      nowMs: clock.nowMs(),
      bytesOf: (item: StoredObject) => verbs.bytesOf(target, item),
    };
  }
}

const CONTENT_TYPES = {
  json: 'application/json',
  yaml: 'application/yaml',
  protobuf: PROTOBUF,
} as const;

function notAList({ kind }: Target) {
  return notAcceptable(
    `you requested PartialObjectMetadataList, but the requested object is not a list (*${packageOf(kind)}.${kind.kind})`,
  );
}

/**
 * Long lists as YAML, item by item: a hundred thousand objects at once would take half a minute.
 * Converts the parts of a JSON list to YAML. The list must not be empty.
 */
function inYaml({ head, bytesOf, punctuation }: JsonListing): JsonListing {
  return {
    punctuation: { separator: Buffer.alloc(0), tail: Buffer.alloc(0) },
    head: (itemsBytes) => {
      const empty: unknown = parseJson(`${head(itemsBytes)}${punctuation.tail}`);
      // `items` is the last field, and still empty.
      return Buffer.from(stringify(empty, YAML_STYLE).replace(/ \[\]\n$/, '\n'));
    },
    bytesOf: (item) => {
      const json = bytesOf(item).toString();
      if (json.length > BLOCK_BYTES_MAX) return Buffer.from(`- ${json}\n`);
      const list = stringify({ items: [parseJson(json)] }, YAML_STYLE);
      return Buffer.from(list.slice(list.indexOf('\n') + 1));
    },
  };
}
