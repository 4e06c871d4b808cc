/** The node's side of `skein volume deleted` and `undelete`. Only root reaches the control socket. */

import type { Client } from '../../client/types.ts';
import type { ControlRoutes } from '../../control/server.ts';
import type { Clock } from '../../lib/clock.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import type { Store } from '../../store/types.ts';

type Components = {
  readonly store: Pick<Store, 'readBarrier'>;
  readonly client: Client;
  readonly clock: Clock;
};

const optional = (value: unknown) => (value === undefined ? undefined : String(value));

/** Returns the routes. The list needs no quorum. */
export function deletedVolumeRoutes({ store, client, clock }: Components): ControlRoutes {
  return {
    'GET /volumes/deleted': async () => {
      const { listDeleted } = await import(
        '../../../agents/cluster/persistent-volumes/list-deleted.ts'
      );
      return { volumes: await runYielding(listDeleted(client), clock) };
    },
    'POST /volumes/undelete': async ({ volume, to, replaces }) => {
      const { undelete } = await import('../../../agents/cluster/persistent-volumes/undelete.ts');
      await store.readBarrier();
      const request = { volume: String(volume), to: optional(to), replaces: optional(replaces) };
      return undelete({ client, clock }, request);
    },
  };
}
