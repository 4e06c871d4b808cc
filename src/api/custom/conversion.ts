/**
 * Conversion webhooks of custom resources. Reads of stored objects are synchronous everywhere else
 * in this server; to keep it so, objects are converted in advance: a reader has them converted in
 * batches first, and then finds them cached.
 */

import { randomUUID } from 'node:crypto';
import { messageOf } from '../../lib/errors.ts';
import { REVIEW_VERSIONS } from '../../resources/apiextensions/conversion.ts';
import type { WebhookConversion } from '../../resources/generated/kinds.ts';
import type { KubeObject } from '../../resources/types.ts';
import type { StoredObject } from '../../store/types.ts';
import type { ApiRequest } from '../objects/context.ts';
import { apiVersionOf, storedApiVersion } from '../objects/encode.ts';
import { convertedForm, keepConvertedForm } from '../objects/versions.ts';
import { internalError } from '../status.ts';
import type { WatchEvent, WatchHandle } from '../types.ts';
import { callWebhook } from '../webhooks/client.ts';

const TIMEOUT_MS = 30_000;
/** Maximum of objects in one webhook call. */
const BATCH_MAX = 500;

/** Converts stored objects that need a webhook. Rejects with ApiError. */
export async function convertAhead(
  request: ApiRequest,
  items: readonly StoredObject[],
): Promise<void> {
  const { kind } = request.target;
  if (kind.custom?.conversion === undefined) return;
  const wanted = apiVersionOf(kind);
  const waiting = items.filter((item) => {
    return (
      convertedForm(kind, item) === undefined && (item.glance() as KubeObject).apiVersion !== wanted
    );
  });
  for (let at = 0; at < waiting.length; at += BATCH_MAX) {
    const batch = waiting.slice(at, at + BATCH_MAX);
    const objects = batch.map((item) => item.glance() as KubeObject);
    const converted = await convert(request, { objects, wanted });
    batch.forEach((item, index) => {
      const object = converted[index];
      if (object !== undefined) keepConvertedForm(kind, item, object);
    });
  }
}

/**
 * Converts an object to the storage version: one of the request's version, or, for a delete, of the
 * version that it was stored in. May return the same object, modified. Rejects with ApiError.
 */
export const toStoredForm = (request: ApiRequest, object: KubeObject): Promise<KubeObject> =>
  toVersion(request, object, storedApiVersion(request.target.kind));

/**
 * A custom resource in another of its versions, not pruned. May return the same object, modified.
 * Rejects with ApiError.
 */
export async function toVersion(
  request: ApiRequest,
  object: KubeObject,
  wanted: string,
): Promise<KubeObject> {
  if (request.target.kind.custom?.conversion === undefined || object.apiVersion === wanted) {
    object.apiVersion = wanted;
    return object;
  }
  const [converted = object] = await convert(request, { objects: [object], wanted });
  return converted;
}

/** A watch that converts its events before delivering them. */
export function convertingWatch(request: ApiRequest, watch: WatchHandle): WatchHandle {
  const { kind } = request.target;
  if (kind.custom?.conversion === undefined) return watch;
  const itemsOf = (events: readonly WatchEvent[]) =>
    events.flatMap((event) => ('item' in event ? [event.item] : []));
  return {
    close: () => watch.close(),
    async *[Symbol.asyncIterator]() {
      for await (const events of watch) {
        await convertAhead(request, itemsOf(events));
        yield events;
      }
    },
  };
}

type Conversion = {
  readonly objects: readonly KubeObject[];
  readonly wanted: string;
};

async function convert(
  { verbs, context: { signal }, target: { kind } }: ApiRequest,
  { objects, wanted }: Conversion,
): Promise<readonly KubeObject[]> {
  const webhook = kind.custom?.conversion;
  const [first] = objects;
  if (webhook === undefined || first === undefined) return objects;
  const uid = randomUUID();
  const body = {
    kind: 'ConversionReview',
    apiVersion: `apiextensions.k8s.io/${reviewVersion(webhook)}`,
    request: { uid, desiredAPIVersion: wanted, objects },
  };
  try {
    const call = { body, timeoutMs: TIMEOUT_MS, signal };
    const answer = await callWebhook(verbs, webhook.clientConfig ?? {}, call);
    return checkConverted(answer, { uid, objects, wanted });
  } catch (error) {
    const what = `${first.apiVersion}, Kind=${kind.kind}`;
    throw internalError(
      new Error(`conversion webhook for ${what} failed: ${messageOf(error)}`, { cause: error }),
    );
  }
}

function reviewVersion({ conversionReviewVersions }: WebhookConversion): string {
  const known: readonly string[] = REVIEW_VERSIONS;
  return conversionReviewVersions.find((version) => known.includes(version)) ?? 'v1';
}

type Review = {
  readonly response?: {
    readonly uid?: string;
    readonly convertedObjects?: readonly KubeObject[];
    readonly result?: { readonly status?: string; readonly message?: string };
  };
};

/** The converted objects of a valid response. */
function checkConverted(
  answer: unknown,
  asked: { readonly uid: string; readonly objects: readonly KubeObject[]; readonly wanted: string },
): readonly KubeObject[] {
  const { response } = (answer ?? {}) as Review;
  if (response === undefined) throw new Error('the answer has no response');
  const { uid, result, convertedObjects = [] } = response;
  if (uid !== asked.uid) throw new Error(`expected response.uid=${asked.uid}, got ${uid}`);
  if (result?.status !== 'Success') throw new Error(result?.message ?? 'it gave no reason');
  const { length } = asked.objects;
  if (convertedObjects.length !== length) {
    throw new Error(`webhook returned ${convertedObjects.length} objects, expected ${length}`);
  }
  return asked.objects.map((original, index) => {
    const converted = convertedObjects[index];
    if (converted?.apiVersion !== asked.wanted || converted.kind !== original.kind) {
      throw new Error(
        `returned an invalid converted object at index ${index}: it is of another type`,
      );
    }
    const { name, namespace, uid: own } = converted.metadata ?? {};
    const { metadata } = original;
    if (name !== metadata.name || namespace !== metadata.namespace || own !== metadata.uid) {
      throw new Error(`returned an invalid converted object at index ${index}: it is another one`);
    }
    // A webhook may change labels and annotations only; the server keeps the rest of metadata.
    const { labels, annotations } = converted.metadata;
    return { ...converted, metadata: { ...metadata, labels, annotations } };
  });
}
