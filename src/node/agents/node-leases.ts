/** Connects the readers of node Leases on any node with the controller on the leader. */

import { LeaseReaders } from '../../../agents/cluster/node-leases/lease-readers.ts';
import type { LeaseRequests } from '../../../agents/cluster/node-leases/node-leases-controller.ts';
import type { Consensus } from '../../consensus/types.ts';
import { QUIET_LEVEL } from '../../consensus/versions.ts';
import type { NodeLeaseReaders } from '../../contracts/node-leases.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { Revision, Store } from '../../store/types.ts';

export type NodeLeasesComponents = {
  readonly mesh: Pick<Mesh, 'self' | 'serve' | 'request'>;
  readonly consensus: Pick<Consensus, 'status' | 'levels'>;
  readonly store: Pick<Store, 'revision' | 'waitForRevision'>;
  readonly clock: Clock;
  readonly log: Logger;
};

/** `readers` is for the API server, `requests` for the controller. */
export type NodeLeases = { readonly readers: NodeLeaseReaders; readonly requests: LeaseRequests };

type Renewed = { readonly revision: Revision; readonly nextInMs: number };

const RENEW_METHOD = 'node-leases.renew';
const DEADLINE_MS = 3000;
/**
 * How long a reader's node waits before it asks again. RECHECK_MS applies while the feature level
 * is so low that the leader renews Leases without being asked; NO_LEASES_MS applies if the leader
 * keeps no Leases.
 */
const RECHECK_MS = 1000;
const NO_LEASES_MS = 30_000;

/** `leaseDurationSeconds` is this node's setting, which counts only while it leads. */
export function connectNodeLeases(
  components: NodeLeasesComponents,
  leaseDurationSeconds: number,
): NodeLeases {
  const { mesh, consensus, store } = components;
  let controller:
    | { readonly renew: () => Promise<number>; readonly signal: AbortSignal }
    | undefined;
  const areSent = () => consensus.levels().level >= QUIET_LEVEL;

  async function renewHere(): Promise<Renewed> {
    if (leaseDurationSeconds === 0) return { revision: store.revision(), nextInMs: NO_LEASES_MS };
    if (controller === undefined || controller.signal.aborted) {
      throw new SkeinError('no-leader', 'the controller of node Leases does not run here');
    }
    const nextInMs = await controller.renew();
    return { revision: store.revision(), nextInMs };
  }

  async function requestRenewal(signal: AbortSignal): Promise<number> {
    if (!areSent()) return RECHECK_MS;
    const { leader } = consensus.status();
    if (leader === undefined) throw new SkeinError('no-leader', 'no leader is known');
    const limits = { deadlineMs: DEADLINE_MS, signal };
    const asked =
      leader === mesh.self ? renewHere() : mesh.request(leader, RENEW_METHOD, null, limits);
    const { revision, nextInMs } = (await asked) as Renewed;
    await store.waitForRevision(revision, limits);
    return nextInMs;
  }

  mesh.serve(RENEW_METHOD, renewHere);
  return {
    readers: new LeaseReaders({ ...components, requestRenewal }),
    requests: {
      areSent,
      answer(renew, signal) {
        controller = { renew, signal };
      },
    },
  };
}
