/** Connects the readers of node Leases on any node with the controller on the leader. */

import * as v from 'valibot';
import { LeaseReaders } from '../../../agents/cluster/node-leases/lease-readers.ts';
import type { LeaseRequests } from '../../../agents/cluster/node-leases/node-leases-controller.ts';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer, declareMessage, NO_BODY } from '../../actors/messages/message.ts';
import type { Consensus } from '../../consensus/types.ts';
import { QUIET_LEVEL } from '../../consensus/versions.ts';
import type { NodeLeaseReaders } from '../../contracts/node-leases.ts';
import type { Clock } from '../../lib/clock.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Logger } from '../../lib/logger.ts';
import { count, finite, type Infer } from '../../lib/schema.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { Revision, Store } from '../../store/types.ts';

export type NodeLeasesComponents = {
  readonly mesh: Pick<Mesh, 'self' | 'request'>;
  readonly inbox: Inbox;
  readonly consensus: Pick<Consensus, 'status' | 'levels'>;
  readonly store: Pick<Store, 'revision' | 'waitForRevision'>;
  readonly clock: Clock;
  readonly log: Logger;
};

/** `readers` is for the API server, `requests` for the controller. */
export type NodeLeases = { readonly readers: NodeLeaseReaders; readonly requests: LeaseRequests };

type Renewed = Infer<typeof RENEW_LEASES.answer>;

/** Makes the leader renew the Leases. The answer has the revision that includes the renewal. */
export const RENEW_LEASES = declareMessage({
  method: 'node-leases.renew',
  senders: ['replica'],
  body: NO_BODY,
  answer: v.object({ revision: count, nextInMs: finite }),
  deadlineMs: 3000,
});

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
  const { mesh, inbox, consensus, store } = components;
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
    const limits = { deadlineMs: RENEW_LEASES.deadlineMs, signal };
    const asked =
      leader === mesh.self ? renewHere() : askPeer(mesh, RENEW_LEASES, { peer: leader, signal });
    const { revision, nextInMs } = await asked;
    await store.waitForRevision(revision as Revision, limits);
    return nextInMs;
  }

  inbox.serve(RENEW_LEASES, renewHere);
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
