/**
 * The client of a worker's agents. Informers read the worker's copy; calls go to its home. As on a
 * replica, a write resolves when the informers have it.
 */

import { ApiError, toApiError } from '../../api/status.ts';
import { componentOf } from '../../client/client-metrics.ts';
import type { InformerComponents } from '../../client/informer.ts';
import { InformerSet } from '../../client/informers.ts';
import type { LocalClient } from '../../client/local-client.ts';
import type { Client, KindName, ObjectKey } from '../../client/types.ts';
import { parseJson } from '../../lib/exact-json.ts';
import { InvariantError, invariant } from '../../lib/invariant.ts';
import type { Registry } from '../../lib/metrics.ts';
import { FOLLOWED } from '../followed.ts';
import { type Call, WORKER_CALL } from '../protocol.ts';
import type { Uplink } from './uplink.ts';

export type RemoteClientComponents = InformerComponents & {
  readonly uplink: Pick<Uplink, 'exchange'>;
  readonly metrics: Pick<Registry, 'instruments'>;
};

/**
 * Creates the client of a worker. `as` only selects the component under which metrics are recorded,
 * because the home makes every call as this node. Methods that only controllers use throw an
 * InvariantError.
 */
export function createRemoteClient(components: RemoteClientComponents): LocalClient {
  const { uplink, metrics } = components;
  const informers = new InformerSet(components, new Map(Object.entries(FOLLOWED)));
  const derive = (user: string, manager: string): LocalClient => {
    const call = <T>(method: Call['method'], ...args: readonly unknown[]) =>
      send<T>(uplink, { method, manager, text: JSON.stringify(args) });
    return {
      instruments: metrics.instruments(componentOf(user)),
      get: (kind, key, options = {}) => call('get', kind, bare(key), options),
      list: (kind, options = {}) => call('list', kind, options),
      create: (kind, object) => call('create', kind, object),
      update: (kind, object) => call('update', kind, object),
      updateStatus: (kind, object) => call('updateStatus', kind, object),
      patch: (kind, key, patch, options = {}) => call('patch', kind, bare(key), patch, options),
      delete: async (kind, key, options = {}) =>
        void (await call('delete', kind, bare(key), options)),
      requestToken: (account, request) => call('requestToken', bare(account), request),
      informer(kind: KindName) {
        invariant(kind in FOLLOWED, 'a worker reads only the kinds that it follows', { kind });
        return informers.informer(kind);
      },
      named: (program) => derive(user, program),
      as: (other) => derive(other, manager),
      stop: () => informers.stop(),
      bind: ofControllers,
      evict: ofControllers,
      finalize: ofControllers,
      definitionOutlines: ofControllers,
      fenced: ofControllers,
    } as Client & Pick<LocalClient, 'stop'>;
  };
  return derive('system:node:', 'skein');
}

/** Keeps only the namespace and name, because callers often pass a whole `metadata`. */
const bare = ({ namespace, name }: ObjectKey): ObjectKey => ({ namespace, name });

function ofControllers(): never {
  throw new InvariantError('a worker runs no controllers', {});
}

async function send<T>(uplink: RemoteClientComponents['uplink'], call: Call): Promise<T> {
  const { answer, session } = await uplink
    .exchange(WORKER_CALL, { body: call })
    .catch((error: unknown) => {
      throw toApiError(error);
    });
  // Wait until the copy has the call's effect. If the session ends first, that is no error: the
  // next session begins with a read barrier, and so includes the effect.
  await session.applied(answer.batch);
  if ('status' in answer) throw new ApiError(answer.status);
  return parseJson(answer.text) as T;
}
