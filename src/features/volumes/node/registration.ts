/**
 * Registers a copy in an annotation of its Node, which outlives the volume. A history that has the
 * annotation has had the volume, so that the volume's absence from it proves a deletion.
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

  /** A linearizable read, since the cache may still be of a history that was lost. */
  async has(uid: string): Promise<boolean> {
    const node = await getIfPresent(this.#deps.client, 'Node', this.#node);
    return node?.metadata.annotations?.[this.#key] === uid;
  }

  /** Resolves with false if it has to be repeated. The volume works meanwhile. */
  async maybeAdd(uid: string): Promise<boolean> {
    const { client, api, log } = this.#deps;
    const node = client.informer('Node').get(this.#node);
    if (node?.metadata.annotations?.[this.#key] === uid) return true;
    try {
      // The annotation may be missing because the history has changed since the caller's read.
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
