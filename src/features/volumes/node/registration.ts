/**
 * Registers a copy in an annotation of its Node, which outlives the volume. Any cluster state that
 * has the annotation once had the volume too. So if the annotation exists and the volume does not,
 * the volume was deleted, and not lost by reverting the cluster's state.
 */

import { getIfPresent, ifFound } from '../../../../agents/common/writes.ts';
import { isNotFound } from '../../../client/errors.ts';
import type { Client } from '../../../client/types.ts';
import { messageOf } from '../../../lib/errors.ts';
import type { Logger } from '../../../lib/logger.ts';
import { REGISTRATION_PREFIX } from '../../../resources/storage/replicated/replicated-volume.ts';
import type { VolumeApi } from './volume-api.ts';

type Deps = { readonly client: Client; readonly api: VolumeApi; readonly log: Logger };

export class Registration {
  readonly #deps: Deps;
  readonly #node: { readonly name: string };
  readonly #key: string;

  constructor(deps: Deps, volumeName: string) {
    this.#deps = deps;
    this.#node = { name: deps.api.node };
    this.#key = REGISTRATION_PREFIX + volumeName;
  }

  /**
   * True if the copy is registered for the volume `uid`. This is a linearizable read, because the
   * informer's cache may still hold state that the cluster has lost.
   */
  async has(uid: string): Promise<boolean> {
    const node = await getIfPresent(this.#deps.client, 'Node', this.#node);
    return node?.metadata.annotations?.[this.#key] === uid;
  }

  /**
   * Registers the copy unless it is registered already. Resolves with false if the call has to be
   * repeated. The volume can be used in the meantime.
   */
  async maybeAdd(uid: string): Promise<boolean> {
    const { client, api, log } = this.#deps;
    const node = client.informer('Node').get(this.#node);
    if (node?.metadata.annotations?.[this.#key] === uid) return true;
    try {
      // Check that the volume still exists. The annotation may be missing because the cluster's
      // state was reverted after the caller read the volume.
      if ((await api.read())?.metadata.uid === uid) await this.#set(uid);
      return true;
    } catch (error) {
      if (!isNotFound(error)) log.warn({ error: messageOf(error) }, 'cannot register the copy');
      return false;
    }
  }

  /** Removes the annotation. Call it only when the copy's files are gone. */
  remove(): Promise<void> {
    return ifFound(this.#set(null));
  }

  async #set(uid: string | null): Promise<void> {
    const body = { metadata: { annotations: { [this.#key]: uid } } };
    await this.#deps.client.patch('Node', this.#node, { type: 'merge', body });
  }
}
