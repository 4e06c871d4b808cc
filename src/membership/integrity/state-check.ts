/** The leader compares a checksum of the replicas' objects at one revision, as etcd does. */

import * as v from 'valibot';
import type { Inbox } from '../../actors/messages/inbox.ts';
import { askPeer, declareMessage } from '../../actors/messages/message.ts';
import type { Consensus } from '../../consensus/types.ts';
import type { Clock, Timer } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { runYielding } from '../../lib/event-loop/time-budget.ts';
import type { Logger } from '../../lib/logger.ts';
import { count } from '../../lib/schema.ts';
import type { Mesh } from '../../mesh/types.ts';
import type { StoreState } from '../../store/state.ts';
import type { Revision, Store } from '../../store/types.ts';
import { readMembers } from '../members.ts';
import { saveVerdicts, type Verdict } from './verdicts.ts';

export type StateCheckComponents = {
  readonly store: Store;
  readonly state: Pick<StoreState, 'checksumAt'>;
  readonly mesh: Pick<Mesh, 'self' | 'request'>;
  readonly inbox: Inbox;
  readonly consensus: Pick<Consensus, 'onLeadership'>;
  readonly clock: Clock;
  readonly log: Logger;
};

type Answer = { readonly peer: string; readonly node: string; readonly checksum: string };

/** Takes a revision. Answers with the checksum, or with null if the history no longer has it. */
export const CHECKSUM = declareMessage({
  method: 'store.checksum',
  senders: ['replica'],
  body: count,
  answer: v.nullable(v.string()),
  deadlineMs: 60_000,
  // Each checksum reads every object.
  concurrentMax: 4,
});

/** The delay before a new leader's first check; right after an election it has more urgent work. */
const FIRST_CHECK_MS = 300_000;
const CHECK_MS = 3_600_000;

/** Serves this replica's checksum, and compares while it leads. Returns the function that stops it. */
export function startStateCheck(components: StateCheckComponents): () => void {
  const { store, inbox, consensus, clock, log } = components;
  let timer: Timer | undefined;
  const check = (): void => {
    timer = clock.after(CHECK_MS, check);
    compareStates(components).catch((error: unknown) => {
      log.warn({ error: messageOf(error) }, 'the states of the replicas could not be compared');
    });
  };
  inbox.serve(CHECKSUM, async (revision) => {
    // The barrier rules out lag. If this replica still lacks the revision afterwards, its state
    // differs from the leader's.
    await store.readBarrier();
    return ownChecksum(components, revision as Revision);
  });
  const unfollow = consensus.onLeadership(({ kind }) => {
    timer?.cancel();
    if (kind === 'gained') timer = clock.after(FIRST_CHECK_MS, check);
  });
  return () => {
    unfollow();
    timer?.cancel();
  };
}

/** Compares once, and stores the verdicts. Rejects without a quorum. */
export async function compareStates(components: StateCheckComponents): Promise<void> {
  const { store, mesh, log } = components;
  const members = readMembers(store);
  // A sole member has nobody to compare with, so clear any verdict on it. The operator may have
  // kept the node that was found to differ, and removed the others.
  if (members.length < 2) return saveVerdicts(store, [], [mesh.self]);
  const revision = store.revision();
  const asked = members.map(async ({ peer, node }): Promise<Answer[]> => {
    const checksum =
      peer === mesh.self
        ? await ownChecksum(components, revision)
        : // A replica that is away, or of release 0.4.0, is left out.
          await askPeer(mesh, CHECKSUM, { peer, body: revision }).catch(() => null);
    return checksum === null ? [] : [{ peer, node, checksum }];
  });
  const answers = (await Promise.all(asked)).flat();
  const groups = [...Map.groupBy(answers, ({ checksum }) => checksum).values()];
  // The order of members breaks a tie, so that every leader names the same node.
  const [largest = [], ...rest] = groups.sort((a, b) => b.length - a.length);
  const isOutvoted = largest.length * 2 > members.length;
  const others = largest.map(({ node }) => node);
  const found = rest
    .flat()
    .map(({ peer }): Verdict => ({ peer, reason: 'StateDiffers', revision, others, isOutvoted }));
  if (found.length > 0) log.error({ revision, answers }, 'the states of the replicas differ');
  else log.info({ revision, replicas: others }, 'the states of these replicas are equal');
  await saveVerdicts(store, found, isOutvoted ? largest.map(({ peer }) => peer) : []);
}

async function ownChecksum(
  { state, clock }: StateCheckComponents,
  revision: Revision,
): Promise<string | null> {
  const steps = state.checksumAt(revision);
  return steps === undefined ? null : runYielding(steps, clock);
}
