/** The messages by which nodes find, list, copy and remove each other's images. */

import * as v from 'valibot';
import { declareMessage, NO_BODY } from '../../actors/messages/message.ts';
import { SPARE_IMAGES_MAX, SPARE_STATES } from '../../contracts/spare-images.ts';
import { amount, finite, listOf, matching } from '../../lib/schema.ts';

export const IMAGES_SHOWN_MAX = 5_000;
/** The most images that a request may list for one name, counting the name's platform tags. */
const LOADED_MAX = 8;

/** Only printable ASCII is accepted, because the names are shown in a terminal. */
const NAME = matching(/^[!-~]{1,4096}$/);
const NAMED = v.object({ name: v.pipe(v.string(), v.nonEmpty()) });

/** Asks a replica for an image. The answer is an `Offer` without its node, or null. */
export const FIND_IMAGE = declareMessage({
  method: 'images.find',
  senders: ['replica'],
  body: NAMED,
  answer: v.nullable(
    v.object({
      id: v.string(),
      sizeBytes: finite,
      names: v.array(v.string()),
      isHandmade: v.boolean(),
      isPinned: v.exactOptional(v.boolean()),
      isSpare: v.exactOptional(v.boolean()),
      sinceMs: finite,
      architecture: v.optional(v.string()),
    }),
  ),
  deadlineMs: 2_000,
});

/** The same from a worker, whose deadline is longer because it has to connect first. */
export const WORKER_FIND_IMAGE = declareMessage({
  ...FIND_IMAGE,
  method: 'worker.images.find',
  senders: ['worker'],
  deadlineMs: 2_500,
});

export const LIST_IMAGES = declareMessage({
  method: 'images.list',
  senders: ['replica'],
  body: NO_BODY,
  answer: listOf(
    v.object({
      /** The config id, which is the same on all nodes, whatever their image store. */
      id: NAME,
      tags: v.array(NAME),
      digests: v.array(NAME),
      sizeBytes: finite,
      pinned: v.exactOptional(v.boolean()),
      architecture: v.optional(NAME),
    }),
    IMAGES_SHOWN_MAX,
  ),
  deadlineMs: 10_000,
});

/** Unpins and removes an image, by name or id. */
export const REMOVE_IMAGE = declareMessage({
  method: 'images.remove',
  senders: ['replica'],
  body: NAMED,
  answer: v.picklist(['removed', 'in-use', 'absent']),
  deadlineMs: 120_000,
});

/** Tells a node all the `SpareImage`s that it is to keep. The answer has the state of each. */
export const KEEP_IMAGES = declareMessage({
  method: 'images.keep',
  senders: ['replica'],
  body: listOf(
    v.object({
      ...NAMED.entries,
      version: v.string(),
      isOnlyMounted: v.boolean(),
      namespace: v.string(),
      pullSecrets: v.array(v.string()),
      usedOn: v.string(),
      senders: v.array(v.string()),
      digest: v.optional(v.string()),
      sizeBytes: amount,
    }),
    SPARE_IMAGES_MAX,
  ),
  answer: listOf(v.picklist(SPARE_STATES), SPARE_IMAGES_MAX),
  bytesMax: SPARE_IMAGES_MAX * 4096,
  deadlineMs: 20_000,
});

/** Makes a node copy an image from another node. The body is a `TakeOrder`. */
export const TAKE_IMAGE = declareMessage({
  method: 'images.take',
  senders: ['replica'],
  body: v.object({
    ...NAMED.entries,
    anyArchitecture: v.optional(v.boolean()),
    loaded: v.optional(listOf(v.object({ id: NAME, architecture: v.optional(NAME) }), LOADED_MAX)),
  }),
  // The image has been copied whatever the answer says, so a malformed warning is only left out.
  answer: v.fallback(v.object({ warning: v.exactOptional(matching(/^[ -~]{1,4096}$/)) }), {}),
  // Enough for a large image over a slow link.
  deadlineMs: 3_600_000,
});
