/** A client that can be partitioned: calls fail and informers stay unsynced until it rejoins. */

import { ApiError } from '../../../../../src/client/errors.ts';
import type { Client, Informer } from '../../../../../src/client/types.ts';
import { interceptClient } from '../../../../support/intercept-client.ts';

export class CutClient {
  readonly client: Client;
  #joined: Promise<void>;
  #join: () => void = () => {};
  #cut = false;

  constructor(inner: Client) {
    this.#joined = Promise.resolve();
    const unavailable = () =>
      Promise.reject(
        new ApiError({
          kind: 'Status',
          apiVersion: 'v1',
          metadata: {},
          status: 'Failure',
          message: 'no quorum',
          reason: 'ServiceUnavailable',
          code: 503,
        }),
      );
    const isCut = () => this.#cut;
    const joined = () => this.#joined;
    this.client = interceptClient(inner, (method, client) => {
      if (method === 'informer') {
        return (kind: 'Pod') => cutInformer(client.informer(kind), isCut, joined);
      }
      return isCut() ? unavailable : undefined;
    });
  }

  cut(): void {
    this.#cut = true;
    this.#joined = new Promise((resolve) => {
      this.#join = resolve;
    });
  }

  join(): void {
    this.#cut = false;
    this.#join();
  }
}

function cutInformer<T>(
  informer: Informer<T>,
  isCut: () => boolean,
  joined: () => Promise<void>,
): Informer<T> {
  return new Proxy(informer, {
    get(target, name) {
      if (name === 'synced') return !isCut() && target.synced;
      if (name === 'whenSynced' || name === 'whenIndexed') {
        return async (signal?: AbortSignal) => {
          await joined();
          await target.whenSynced(signal);
        };
      }
      if (isCut() && name === 'get') return () => undefined;
      if (isCut() && (name === 'list' || name === 'byIndex')) return () => [];
      const value: unknown = Reflect.get(target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
