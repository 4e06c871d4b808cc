/**
 * Stored objects in protobuf. They are stored as JSON: each object is encoded once per version, as
 * long as the result is cached.
 */

import { parseJson } from '../../lib/exact-json.ts';
import { scaledToMemory } from '../../lib/usable-memory.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { StoredObject } from '../../store/types.ts';
import { apiVersionOf } from '../objects/encode.ts';
import { encodeMessage } from '../protobuf/encode.ts';
import { envelopeHead } from '../protobuf/envelope.ts';
import { ListForm, messageOfItem } from '../protobuf/list.ts';
import { messageOfKind } from '../protobuf/messages.ts';
import type { ApiVerbs, Target } from '../types.ts';
import { FrameCache } from './frame-cache.ts';
import type { Representation } from './negotiate.ts';

/** Memory limit for encoded objects on a machine with ample memory: some twenty thousand pods. */
const CACHE_BYTES_MAX = 32 * 1024 * 1024;

const METADATA = 'k8s.io.apimachinery.pkg.apis.meta.v1.PartialObjectMetadata';

const messages = new WeakMap<object, { readonly name: string | undefined }>();

/** The message of a target's objects; undefined for custom resources, which are JSON only. */
export function messageOf({ kind, served }: Pick<Target, 'kind' | 'served'>): string | undefined {
  const version = served ?? kind;
  let message = messages.get(version);
  if (message === undefined) {
    message = { name: messageOfKind(apiVersionOf(version), kind.kind) };
    messages.set(version, message);
  }
  return message.name;
}

/**
 * Encodes and caches objects as items of a protobuf list. `messageOfItem` extracts the bare object
 * from such an item.
 */
export class ProtobufObjects {
  readonly #verbs: Pick<ApiVerbs, 'bytesOf'>;
  readonly #items = new FrameCache(scaledToMemory(CACHE_BYTES_MAX));

  constructor(verbs: Pick<ApiVerbs, 'bytesOf'>) {
    this.#verbs = verbs;
  }

  /** The object as a list item. `message` is the name of the target's protobuf message. */
  object(target: Target, item: StoredObject, message: string): Buffer {
    return this.#items.frame(item, message, () => {
      const json = () => parseJson(this.#verbs.bytesOf(target, item).toString());
      return PLAIN_LIST.item(
        encodeMessage(message, target.served === undefined ? item.glance() : json()),
      );
    });
  }

  /** An object in its envelope, whole or as its metadata, in parts. */
  enveloped(
    target: Target,
    { shape, metaVersion }: Pick<Representation, 'shape' | 'metaVersion'>,
    item: StoredObject,
  ): readonly Buffer[] {
    const message = shape === 'Object' ? messageOf(target) : undefined;
    if (message !== undefined) {
      const bytes = messageOfItem(this.object(target, item, message));
      const apiVersion = apiVersionOf(target.served ?? target.kind);
      return [envelopeHead(apiVersion, target.kind.kind, bytes.length), bytes];
    }
    const bytes = messageOfItem(this.metadata(item, METADATA_LISTS[metaVersion]));
    const apiVersion = `meta.k8s.io/${metaVersion}`;
    return [envelopeHead(apiVersion, 'PartialObjectMetadata', bytes.length), bytes];
  }

  /** An object's PartialObjectMetadata, which every kind has, as an item of `list`. */
  metadata(item: StoredObject, list: ListForm): Buffer {
    return this.#items.frame(item, list.apiVersion, () => {
      const { metadata } = item.glance() as KubeObject;
      return list.item(encodeMessage(METADATA, { metadata }));
    });
  }
}

/** The two versions of PartialObjectMetadataList number their fields differently. */
export const METADATA_LISTS = {
  v1: new ListForm('meta.k8s.io/v1', 'PartialObjectMetadataList'),
  v1beta1: new ListForm('meta.k8s.io/v1beta1', 'PartialObjectMetadataList'),
} as const;

/** The lists of all kinds have the same two fields. */
const PLAIN_LIST = new ListForm('v1', 'PodList');
