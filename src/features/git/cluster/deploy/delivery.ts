/** The folders of one commit on their way into the API: as objects, or as Bundles. */

import type { DeployOptions } from '../../../../../agents/common/manifests/deployment.ts';
import type { ManifestObject } from '../../../../../agents/common/manifests/documents.ts';
import type { Owner } from '../../../../../agents/common/manifests/ownership.ts';
import type { Client } from '../../../../client/types.ts';
import type { NodeImages } from '../../../../extension/host.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import type { TimeBudget } from '../../../../lib/event-loop/time-budget.ts';
import type { Grant } from '../../../fleet/index.ts';

export type DeliveryComponents = {
  /** The controller's own client, which is used only for reading. */
  readonly client: Client;
  /** The rights of the GitRepository's account. */
  readonly grant: Grant;
  readonly owner: Owner;
  readonly images: Pick<NodeImages, 'list'>;
  readonly timeBudget: TimeBudget;
  /** Starts to watch the kind of this object. Changes are then passed to `Delivery.concerns`. */
  watch(key: string): void;
};

/**
 * Why a delivery is not ready. With `isExpected` it never becomes a fault, however long it lasts,
 * because another controller enforces the deadline.
 */
export type Delay = Trouble & { readonly isExpected?: boolean };

export type Rehearsal = {
  readonly trouble?: Trouble | undefined;
  /**
   * Describes each harmful effect besides the removal of whole objects, such as a Bundle leaving a
   * site or losing its chart's values. Such a commit is held until a person confirms it.
   */
  readonly losses?: readonly string[];
};

export type Delivered = {
  readonly keys: ReadonlySet<string>;
  /** The kind and name of each object that was written because it was missing or differed. */
  readonly changed: readonly string[];
  /** Set unless all objects were written. */
  readonly trouble: Trouble | undefined;
  /** True if the trouble is a refusal, rather than a wait for a wave or for a busy server. */
  readonly isRefused: boolean;
};

/** Calls must not overlap. */
export interface Delivery {
  /** Returns the delivery's objects by key, without those whose kind the API does not know. */
  byKey(): Promise<Map<string, ManifestObject>>;
  /** A dry run, to find what would be refused or lost. `removed` has the keys that go. */
  rehearse(removed: readonly string[], signal: AbortSignal): Promise<Rehearsal>;
  /** Removes leftovers of the earlier commit that would block this one. `before` has their keys. */
  prepare?(before: readonly string[], commit: string, signal: AbortSignal): Promise<void>;
  /** Writes what is missing or differs. */
  apply(signal: AbortSignal, options: DeployOptions): Promise<Delivered>;
  /** After an apply without trouble: what is not ready yet. */
  health(): Promise<Delay | undefined>;
  /** Returns the message of the condition Ready when all is ready. */
  describe(): string;
  /** True if a change of this object may be drift, or change the health. */
  concerns(key: string): boolean;
  /** The RBAC verb that the account needs on each of the objects. */
  readonly verb: 'patch' | 'update';
  readonly warnings: readonly string[];
  /**
   * True if obsolete objects are pruned without waiting for the delivery to be ready, because it
   * cannot become ready while they exist.
   */
  readonly prunesAtOnce: boolean;
}
