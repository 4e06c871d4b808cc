/**
 * The port through which the leader changes the package of a node. Every order is idempotent, starts
 * its work in the background, and is answered at once with the node's state. So the leader repeats
 * an order until the report shows its result, and a new leader simply repeats it too.
 */

import * as v from 'valibot';
import { declareOrder } from '../../../actors/orders/order.ts';
import { amount, type Infer, listOf, matching } from '../../../lib/schema.ts';

export type InstallerOrder = Infer<typeof ORDER>;
export type InstallerReport = Infer<typeof REPORT>;
export type PackageTerms = Infer<typeof TERMS>;
export type PackageSources = Infer<typeof SOURCES>;
export type PackageFacts = Infer<typeof FACTS>;
export type Preparation = Infer<typeof PREPARATION>;
export type Installation = Infer<typeof INSTALLATION>;

export interface Installers {
  /**
   * Sends an order to a replica, worker or witness, which may be this node. Rejects if the node does not
   * answer; with version-unsupported if its release takes no orders, or it is still starting; with
   * config-invalid if it cannot obey an `undo`.
   */
  send(node: string, order: InstallerOrder, signal: AbortSignal): Promise<InstallerReport>;
}

const DIGESTS_MAX = 64;

/**
 * Identifies one attempt, such as by the uid of an Upgrade. A node installs only once for each id.
 */
const id = matching(/^[a-z0-9-]{1,64}$/);
/** The SHA-256 of the whole signed package file. */
const digest = matching(/^sha256:[0-9a-f]{64}$/);
const digests = listOf(digest, DIGESTS_MAX);
const word = matching(/^[!-~]{1,128}$/);
const message = matching(/^\P{Cc}{0,2048}$/u);

/** What a node needs to accept a package. */
const TERMS = v.object({
  id,
  digest,
  /** The cluster's trusted Ed25519 public keys, as PEM. */
  keys: v.array(v.string()),
  /** The cluster's feature level, which the package must understand. */
  level: amount,
});

/** Where a node that lacks a package gets it: from one of `from`, or else from `url`. */
const SOURCES = v.object({
  /** Names of replicas whose report lists the digest. A witness gets their peer ids. */
  from: v.array(v.string()),
  url: v.optional(v.string()),
});

const ORDER = v.variant('action', [
  v.object({ action: v.literal('report') }),
  // Only fetches the file, so that other nodes can get it. It may be for another architecture.
  v.object({ action: v.literal('fetch'), digest, ...SOURCES.entries }),
  // Gets the file, verifies it and checks the machine. Changes nothing.
  v.object({ action: v.literal('prepare'), ...TERMS.entries, ...SOURCES.entries }),
  // Checks again and installs. The new version is rolled back unless it is confirmed within
  // `confirmSeconds` of its start.
  v.object({ action: v.literal('install'), confirmSeconds: amount, ...TERMS.entries }),
  v.object({ action: v.literal('confirm'), id }),
  // Returns to the version before, or cancels an `install` that has not begun.
  v.object({ action: v.literal('undo'), id }),
  // Deletes what an undo needs, and these packages. Has no effect before the attempt has ended.
  v.object({ action: v.literal('release'), id, digests }),
]);

/** The metadata of a verified package. */
const FACTS = v.object({
  version: word,
  /** amd64 or arm64 for a Debian package, x86_64 or aarch64 for an rpm. */
  architecture: word,
  levels: v.object({ min: amount, max: amount }),
});

/** The work on a `fetch`, `prepare` or `install`. A repeated order retries a failure, with back-off. */
const PREPARATION = v.variant('phase', [
  v.object({ phase: v.literal('Working'), message }),
  // `facts` is absent after a `fetch`.
  v.object({ phase: v.literal('Ready'), facts: v.optional(FACTS) }),
  // `reason` is for a condition, such as `UntrustedSignature`; `message` has the remedy.
  v.object({ phase: v.literal('Failed'), reason: word, message }),
]);

/** The node's last attempt, which is durable. */
const INSTALLATION = v.object({
  id,
  /** The final phases are `Confirmed`, `RolledBack` and `Aborted` (nothing was changed). */
  phase: v.picklist(['Installing', 'Trial', 'Confirmed', 'RollingBack', 'RolledBack', 'Aborted']),
  fromVersion: word,
  toVersion: word,
  /** Why it was rolled back or aborted; otherwise empty. */
  message,
  canUndo: v.boolean(),
});

const REPORT = v.object({
  /** The version of the running process. */
  version: word,
  architecture: word,
  /** The digests of the complete packages that the node holds. */
  packages: digests,
  /**
   * The state of the work on the order that this report answers. Absent once that order's
   * installation has begun.
   */
  preparation: v.optional(PREPARATION),
  installation: v.optional(INSTALLATION),
});

export const INSTALLER_ORDER = declareOrder({
  actor: 'installer',
  body: ORDER,
  answer: REPORT,
  deadlineMs: 15_000,
  bytesMax: 1024 * 1024,
  reachesWitnesses: true,
  formerly: { method: 'installer.order' },
});

/** True until the attempt has reached a final phase. */
export const isUnderWay = (installation: Installation | undefined): boolean =>
  ['Installing', 'Trial', 'RollingBack'].includes(installation?.phase ?? '');
