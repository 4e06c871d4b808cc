/**
 * The messages of a session. Hubs and sites of different releases must work together for years. Add
 * fields and sections freely, since unknown ones are ignored. Add a version to PROTOCOLS only if
 * the meaning of a message changes.
 */

import { hash } from 'node:crypto';
import * as v from 'valibot';
import { SITE_NAME_PATTERN } from '../../../../../contracts/site-access.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { amount, type Infer, listOf, matching, recordOf } from '../../../../../lib/schema.ts';
import { ADDRESS_PATTERN, ADDRESSES_MAX, LABELS_MAX } from '../../../kinds/hub.ts';
import { fits, type SchemaOf, type Section } from '../../../kinds/messages.ts';
import { ROTATIONS_MAX } from '../../../kinds/site.ts';
import { HUB } from '../../common/context.ts';

/**
 * Lists each section that the sender accepts, with the digest of the value that it has, or '' if it
 * has none.
 */
export type Digests = Infer<typeof DIGESTS>;
/** A position of the ratchet that the hub has signed for one name and key. */
export type Ticket = Infer<typeof TICKET>;
/** What a site knows of its ratchet. */
export type RatchetClaim = Pick<Hello, 'ticket' | 'nextMark' | 'isCopy'>;
/** A statement, signed by the key `from`, that the key `to` replaces it. Both are peer ids. */
export type Succession = Infer<typeof SUCCESSION>;
/** What a hub tells any caller, even an unknown one, about its key rotations. */
export type HubKeys = Infer<typeof HUB_KEYS>;
export type JoinRequest = Infer<typeof JOIN_REQUEST>;
export type Joined = Infer<typeof JOINED>;
export type Hello = Infer<typeof HELLO>;
export type Welcome = Infer<typeof WELCOME>;
export type Refusal = Infer<typeof REFUSAL>;
export type Push = Infer<typeof PUSH>;
export type PushAnswer = Infer<typeof PUSH_ANSWER>;

/** The versions that this release speaks, in ascending order. */
export const PROTOCOLS: readonly number[] = [1];

export const METHODS = {
  /** To the hub: JoinRequest, answered with Joined or a Refusal. */
  join: 'session.join',
  /** To the hub: Hello, answered with Welcome or a Refusal. */
  hello: 'session.hello',
  /** To the hub, from anyone: the hub's key that the caller trusts, answered with HubKeys. */
  keys: 'session.keys',
  /** To the hub: a mark, answered with its Ticket. */
  step: 'session.step',
  /** To a site: asks for a step, which only its current leader can take. */
  challenge: 'session.challenge',
  /** Either way: Push, answered with a PushAnswer. */
  push: 'session.push',
} as const;

/** The reasons of refusals that a site acts on. */
export const UNKNOWN_SITE = 'UnknownSite';
export const COPY_DETECTED = 'CopyDetected';
/** The reason with which a site closes its connection when its Hub object is deleted. */
export const LEFT = 'the site has left';

export const SECTION_REMEDY =
  'check "skein status" on both sides, upgrade the older one, or give the site fewer Bundles and Services';

export const REQUEST_DEADLINE_MS = 20_000;
export const REPORT_BYTES_MAX = 64 * 1024;
export const ASSIGNMENT_BYTES_MAX = 512 * 1024;
/** The limit of successions in a hello. Only a restored hub needs more than the latest one. */
export const HELLO_SUCCESSIONS_MAX = 8;
const SECTIONS_MAX = 64;
const DEPTH_MAX = 64;
const MESSAGE_CHARACTERS_MAX = 600;

const textsOf = (entriesMax: number) =>
  v.pipe(
    recordOf(v.string()),
    v.check((map) => Object.keys(map).length <= entriesMax),
  );

export const SITE_NAME = v.pipe(matching(new RegExp(SITE_NAME_PATTERN)), v.notValue(HUB));
export const ADDRESS = matching(new RegExp(ADDRESS_PATTERN));
export const LABELS = textsOf(LABELS_MAX);
export const MARK = matching(/^[\w-]{16,64}$/);
export const TICKET = v.object({ count: amount, mark: MARK, signature: v.string() });
export const SUCCESSION = v.object({ from: v.string(), to: v.string(), signature: v.string() });
const DIGESTS = textsOf(SECTIONS_MAX);

export const HUB_KEYS = v.object({
  /** The successions of the hub's key, the oldest first. */
  successions: listOf(SUCCESSION, ROTATIONS_MAX),
  /** True if the hub accepts key rotations of sites. */
  canRotate: v.optional(v.boolean()),
});

export const JOIN_REQUEST = v.object({
  site: SITE_NAME,
  labels: LABELS,
  id: v.string(),
  secret: v.string(),
});

export const HELLO = v.object({
  protocols: v.array(amount),
  site: SITE_NAME,
  version: matching(/^[\w.+~-]{1,64}$/),
  /** Random, and the same until the site's controller starts again. */
  instance: MARK,
  digests: DIGESTS,
  ticket: v.optional(TICKET),
  /** The mark of a step that the hub may or may not have taken. */
  nextMark: v.optional(MARK),
  /** The site knows that its ticket is void, and asks a person to accept `nextMark`. */
  isCopy: v.optional(v.boolean()),
  /** The last value of the section RECEIPT. */
  receipt: v.optional(v.string()),
  /** The latest successions of the site's key, the oldest first. */
  successions: v.optional(listOf(SUCCESSION, HELLO_SUCCESSIONS_MAX)),
});

/**
 * A section's value in JSON. A value over the size limit is still pushed, but without `text`, so
 * that both sides learn of the problem.
 */
export const PUSH = v.object({ name: v.string(), text: v.optional(v.string()) });

const REFUSAL = v.object({
  kind: v.literal('refused'),
  reason: matching(/^\w{1,64}$/),
  message: v.string(),
});
const JOINED = v.object({ kind: v.literal('joined'), labels: recordOf(v.string()) });
const WELCOME = v.object({
  kind: v.literal('welcome'),
  protocol: amount,
  /** Absent before the first step. */
  ticket: v.optional(TICKET),
  digests: DIGESTS,
});

export const JOIN_ANSWER = v.variant('kind', [JOINED, REFUSAL]);
export const HELLO_ANSWER = v.variant('kind', [WELCOME, REFUSAL]);
export const PUSH_ANSWER = v.variant('kind', [
  v.object({ kind: v.literal('stored') }),
  v.object({ kind: v.literal('later'), afterMs: amount }),
  REFUSAL,
]);

/** Where the hub can be reached, besides the addresses that a site joined with. */
export const HUB_ADDRESSES: Section<readonly string[]> = {
  name: 'addresses',
  schema: listOf(ADDRESS, ADDRESSES_MAX),
};

/**
 * The hub's receipt (see ../hub/receipt.ts). A site stores it unread, and sends it in each hello.
 */
export const RECEIPT: Section<string> = { name: 'receipt', schema: matching(/^[ -~]{1,12000}$/) };

export const refusal = (reason: string, message: string): Refusal => ({
  kind: 'refused',
  reason,
  message,
});

/** 96 bits of the text's SHA-256. */
export const digestOf = (text: string): string => hash('sha256', text, 'base64url').slice(0, 16);

/** A peer's text as one line of limited length. */
export const printable = (text: string): string =>
  text.slice(0, MESSAGE_CHARACTERS_MAX).replace(/\p{C}/gu, ' ');

/** Returns a message of the peer; throws remote-failed unless it fits the schema. */
export function expectMessage<T>(message: unknown, schema: SchemaOf<T>): T {
  if (fits(schema, message)) return message;
  throw new SkeinError('remote-failed', 'a message of the fleet protocol cannot be read');
}

/** Undefined unless the text is JSON that fits the schema. */
export function parseChecked<T>(text: string, schema: SchemaOf<T>): T | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isWithinDepth(value, DEPTH_MAX) && fits(schema, value) ? value : undefined;
  } catch {
    return undefined;
  }
}

/** Checks a pushed value against its section and a limit. */
export function readPush(
  { text }: Push,
  schema: SchemaOf<unknown>,
  bytesMax: number,
): Refusal | { readonly kind: 'value'; readonly value: unknown; readonly digest: string } {
  if (text === undefined || Buffer.byteLength(text) > bytesMax) {
    return refusal('TooLarge', `it exceeds ${bytesMax / 1024} KiB`);
  }
  const value = parseChecked(text, schema);
  if (value !== undefined) return { kind: 'value', value, digest: digestOf(text) };
  return refusal('Malformed', 'it cannot be read');
}

function isWithinDepth(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return true;
  return depth > 0 && Object.values(value).every((one) => isWithinDepth(one, depth - 1));
}
