/**
 * The messages of a session. Hubs and sites of different releases meet for years: add fields and
 * sections freely, since unknown ones are ignored, and raise PROTOCOLS only for a change of meaning.
 */

import { hash } from 'node:crypto';
import { SITE_NAME_PATTERN } from '../../../../../contracts/site-access.ts';
import { SkeinError } from '../../../../../lib/errors.ts';
import { isRecord } from '../../../../../lib/is-record.ts';
import {
  isAmount,
  isText,
  listOf,
  optional,
  type Shape,
  withFields,
} from '../../../../../lib/shapes.ts';
import { ADDRESS_PATTERN, ADDRESSES_MAX, LABELS_MAX } from '../../../kinds/hub.ts';
import { type RatchetPosition, ROTATIONS_MAX } from '../../../kinds/site.ts';
import { type Fault, HUB, type Section } from '../../common/context.ts';

export type Labels = Readonly<Record<string, string>>;

/** Each section that the sender takes, with the digest of the value that it has, or ''. */
export type Digests = Readonly<Record<string, string>>;

/** A position that the hub has signed for one name and key. */
export type Ticket = RatchetPosition & { readonly signature: string };

/** What a site knows of its ratchet. */
export type RatchetClaim = {
  readonly ticket?: Ticket | undefined;
  /** The mark of a step that the hub may or may not have taken. */
  readonly nextMark?: string | undefined;
  /** The site knows that its ticket is void, and asks a person to accept `nextMark`. */
  readonly isCopy?: boolean | undefined;
};

/** The statement of one key that another replaces it. Both are peer ids. */
export type Succession = { readonly from: string; readonly to: string; readonly signature: string };

/** What a hub tells anyone about keys. */
export type HubKeys = {
  /** Its own, the oldest first. */
  readonly successions: readonly Succession[];
  /** True if it takes those of sites. */
  readonly canRotate?: boolean;
};

export type JoinRequest = {
  readonly site: string;
  readonly labels: Labels;
  readonly id: string;
  readonly secret: string;
};

export type Hello = RatchetClaim & {
  readonly protocols: readonly number[];
  readonly site: string;
  readonly version: string;
  /** Random, and the same until the site's controller starts again. */
  readonly instance: string;
  /** The last ones of the site's key, the oldest first. */
  readonly successions?: readonly Succession[] | undefined;
  /** The last value of the section RECEIPT. */
  readonly receipt?: string | undefined;
  readonly digests: Digests;
};

export type Refusal = Fault & { readonly kind: 'refused' };
export type Joined = { readonly kind: 'joined'; readonly labels: Labels };
export type Welcome = {
  readonly kind: 'welcome';
  readonly protocol: number;
  /** Absent before the first step. */
  readonly ticket?: Ticket | undefined;
  readonly digests: Digests;
};

/** A section's value in JSON. It is left out if it exceeds the limit, so that both sides know. */
export type Push = { readonly name: string; readonly text?: string | undefined };
export type PushAnswer =
  | { readonly kind: 'stored' }
  | { readonly kind: 'later'; readonly afterMs: number }
  | Refusal;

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
/** In a hello. Only a hub that was restored needs more than the last. */
export const HELLO_SUCCESSIONS_MAX = 8;
const SECTIONS_MAX = 64;
const DEPTH_MAX = 64;
const MESSAGE_CHARACTERS_MAX = 600;

export function matching(pattern: string | RegExp): Shape {
  const expression = new RegExp(pattern);
  return (value) => typeof value === 'string' && expression.test(value);
}

const textsOf =
  (entriesMax: number): Shape =>
  (value) =>
    isRecord(value) && listOf(isText, entriesMax)(Object.values(value));

const isDnsLabel = matching(SITE_NAME_PATTERN);
export const isSiteName: Shape = (value) => isDnsLabel(value) && value !== HUB;
export const isAddress = matching(ADDRESS_PATTERN);
export const isLabels = textsOf(LABELS_MAX);
export const isMark = matching(/^[\w-]{16,64}$/);
export const isTicket = withFields({ count: isAmount, mark: isMark, signature: isText });
export const isSuccession = withFields({ from: isText, to: isText, signature: isText });
export const isHubKeys = withFields({ successions: listOf(isSuccession, ROTATIONS_MAX) });
export const isJoinRequest = withFields({
  site: isSiteName,
  labels: isLabels,
  id: isText,
  secret: isText,
});
export const isHello = withFields({
  protocols: listOf(isAmount),
  site: isSiteName,
  version: matching(/^[\w.+~-]{1,64}$/),
  instance: isMark,
  digests: textsOf(SECTIONS_MAX),
  ticket: optional(isTicket),
  nextMark: optional(isMark),
  receipt: optional(isText),
  successions: optional(listOf(isSuccession, HELLO_SUCCESSIONS_MAX)),
});
export const isPush = withFields({ name: isText, text: optional(isText) });

const isRefusal = withFields({
  kind: matching(/^refused$/),
  reason: matching(/^\w{1,64}$/),
  message: isText,
});
const answer =
  (kind: string, fields: Readonly<Record<string, Shape>> = {}): Shape =>
  (value) =>
    isRefusal(value) || withFields({ ...fields, kind: (given) => given === kind })(value);
export const isJoinAnswer = answer('joined', { labels: textsOf(Infinity) });
export const isHelloAnswer = answer('welcome', {
  ticket: optional(isTicket),
  digests: textsOf(SECTIONS_MAX),
});
export const isPushAnswer: Shape = (value) =>
  answer('stored')(value) || answer('later', { afterMs: isAmount })(value);

/** Where the hub can be reached, besides the addresses that a site joined with. */
export const HUB_ADDRESSES: Section<readonly string[]> = {
  name: 'addresses',
  shape: listOf(isAddress, ADDRESSES_MAX),
};

/** What the site is to bring back in each hello, unread. */
export const RECEIPT: Section<string> = { name: 'receipt', shape: matching(/^[ -~]{1,12000}$/) };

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

/** Returns a message of the peer; throws remote-failed if it has another shape. */
export function expectShape<T>(message: unknown, shape: Shape): T {
  if (shape(message)) return message as T;
  throw new SkeinError('remote-failed', 'a message of the fleet protocol cannot be read');
}

/** Undefined unless the text is JSON of that shape. */
export function parseShaped<T>(text: string, shape: Shape): T | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isWithinDepth(value, DEPTH_MAX) && shape(value) ? (value as T) : undefined;
  } catch {
    return undefined;
  }
}

/** Checks a pushed value against its section and a limit. */
export function readPush(
  { text }: Push,
  shape: Shape,
  bytesMax: number,
): Refusal | { readonly kind: 'value'; readonly value: unknown; readonly digest: string } {
  if (text === undefined || Buffer.byteLength(text) > bytesMax) {
    return refusal('TooLarge', `it exceeds ${bytesMax / 1024} KiB`);
  }
  const value = parseShaped(text, shape);
  if (value !== undefined) return { kind: 'value', value, digest: digestOf(text) };
  return refusal('Malformed', 'it cannot be read');
}

function isWithinDepth(value: unknown, depth: number): boolean {
  if (typeof value !== 'object' || value === null) return true;
  return depth > 0 && Object.values(value).every((one) => isWithinDepth(one, depth - 1));
}
