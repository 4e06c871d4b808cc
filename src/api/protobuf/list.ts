/**
 * Lists of encoded items. As in JSON, a list is the concatenation of its items after a small head.
 */

import { varintBytes, writeVarint } from '../../lib/protobuf.ts';
import { encodeMessage } from './encode.ts';
import { envelopeHead } from './envelope.ts';
import { messageNamed, messageOfKind } from './messages.ts';

type Tags = { readonly metadata: number; readonly items: number };

const LIST_META = 'k8s.io.apimachinery.pkg.apis.meta.v1.ListMeta';
const LENGTH_DELIMITED = 2;

/** A list type: the tags of its two fields, which differ between lists. */
export class ListForm {
  readonly apiVersion: string;
  readonly #kind: string;
  #knownTags: Tags | undefined;

  constructor(apiVersion: string, kind: string) {
    this.apiVersion = apiVersion;
    this.#kind = kind;
  }

  /** Looked up at first use, so that a node without protobuf clients never loads the messages. */
  get #tags(): Tags {
    this.#knownTags ??= tagsOf(this.apiVersion, this.#kind);
    return this.#knownTags;
  }

  /** Everything before the items, which take `itemsBytes`. `metadata` is the list's, as a value. */
  head(metadata: object, itemsBytes: number): Buffer {
    const meta = encodeMessage(LIST_META, metadata);
    const start = Buffer.allocUnsafe(1 + varintBytes(meta.length));
    start[0] = this.#tags.metadata;
    writeVarint(start, 1, meta.length);
    const length = start.length + meta.length + itemsBytes;
    return Buffer.concat([envelopeHead(this.apiVersion, this.#kind, length), start, meta]);
  }

  /** Encodes a message as an item, with tag and length. */
  item(message: Buffer): Buffer {
    const head = 1 + varintBytes(message.length);
    const item = Buffer.allocUnsafeSlow(head + message.length);
    item[0] = this.#tags.items;
    writeVarint(item, 1, message.length);
    message.copy(item, head);
    return item;
  }
}

function tagsOf(apiVersion: string, kind: string): Tags {
  const fields = [...(messageNamed(messageOfKind(apiVersion, kind) ?? '') ?? [])];
  const tagOf = (name: string) =>
    (fields.find(([, field]) => field.name === name)?.[0] ?? 0) * 8 + LENGTH_DELIMITED;
  return { metadata: tagOf('metadata'), items: tagOf('items') };
}

/** The message of an item. */
export function messageOfItem(item: Buffer): Buffer {
  let start = 1;
  while ((item[start] ?? 0) >= 0x80) start++;
  return item.subarray(start + 1);
}
