/**
 * Creates and deletes the pods of a controller: in growing batches, with events, and with
 * expectations until the cache reflects them.
 */

import { isNamespaceTerminating } from '../../../src/client/errors.ts';
import { formatKey } from '../../../src/client/keys.ts';
import { messageOf } from '../../../src/lib/errors.ts';
import type { Pod } from '../../common/kinds.ts';
import type { PodOwner } from '../../common/owners.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { BATCH_MAX, inBatches } from './batches.ts';
import type { ControllerContext } from './controller.ts';
import { PodExpectations } from './expectations.ts';

/**
 * Why pods could not be created or deleted; `error` is thrown after the status has been written.
 */
export type PodFailure = {
  readonly reason: 'FailedCreate' | 'FailedDelete';
  readonly message: string;
  readonly error: unknown;
};

/** The pods of all owners of one controller. */
export class PodKeeper {
  readonly #context: Pick<ControllerContext, 'client' | 'events'>;
  readonly #expectations: PodExpectations;

  constructor(context: Pick<ControllerContext, 'client' | 'events'>) {
    this.#context = context;
    this.#expectations = new PodExpectations(context.client);
  }

  /**
   * False as long as the cache does not reflect a write for the owner of `key`: retry a little
   * later.
   */
  isCurrent(key: string): Promise<boolean> {
    return this.#expectations.satisfied(key);
  }

  /** Drops the expectations of a deleted owner. */
  forget(key: string): void {
    this.#expectations.forget(key);
  }

  /**
   * Creates pods in batches (slow start): one, then two, then four, ... so that a refusal is
   * noticed early and cheaply.
   */
  async create(owner: PodOwner, pods: readonly Pod[]): Promise<PodFailure | undefined> {
    const { client, events } = this.#context;
    const createOne = async (pod: Pod) => {
      const created = await client.create('Pod', pod);
      this.#expectations.created(formatKey(owner.metadata), created);
      const text = `Created pod: ${created.metadata.name}`;
      events.event(owner, 'Normal', 'SuccessfulCreate', text);
    };
    let done = 0;
    for (const size of slowStartBatches(pods.length)) {
      const batch = pods.slice(done, done + size);
      done += size;
      const error = firstFailure(await Promise.allSettled(batch.map(createOne)));
      if (error === undefined) continue;
      // A terminating namespace accepts no pods; this is not reported.
      if (isNamespaceTerminating(error)) return undefined;
      const message = messageOf(error);
      events.event(owner, 'Warning', 'FailedCreate', `Error creating: ${message}`);
      return { reason: 'FailedCreate', message, error };
    }
    return undefined;
  }

  /** Deletes pods in batches; a missing one counts as deleted. */
  async delete(owner: PodOwner, pods: readonly Pod[]): Promise<PodFailure | undefined> {
    const { client, events } = this.#context;
    const deleteOne = async (pod: Pod) => {
      if (!(await deleteIfPresent(client, 'Pod', pod))) return;
      this.#expectations.deleted(formatKey(owner.metadata), pod);
      events.event(owner, 'Normal', 'SuccessfulDelete', `Deleted pod: ${pod.metadata.name}`);
    };
    let error: unknown;
    const noteFailure = (failure: unknown) => {
      error ??= failure;
    };
    await inBatches(pods, (pod) => deleteOne(pod).catch(noteFailure));
    if (error === undefined) return undefined;
    const message = messageOf(error);
    events.event(owner, 'Warning', 'FailedDelete', `Error deleting: ${message}`);
    return { reason: 'FailedDelete', message, error };
  }
}

/** Sizes of the batches in which `count` pods are created: 1, 2, 4, ..., BATCH_MAX. */
export function slowStartBatches(count: number): number[] {
  const batches: number[] = [];
  for (let left = count, size = 1; left > 0; left -= size, size = Math.min(2 * size, BATCH_MAX)) {
    batches.push(Math.min(size, left));
  }
  return batches;
}

function firstFailure(outcomes: readonly PromiseSettledResult<void>[]): unknown {
  return outcomes.find((outcome) => outcome.status === 'rejected')?.reason;
}
