/**
 * Forwards proposals as releases up to 0.5.0 do: one request for each group, answered when the
 * leader has applied the group. A member uses this only with a member of such a release.
 */

import * as v from 'valibot';
import type { NodeId } from '../../../raft/types.ts';
import { askPeer, declareMessage } from '../../actors/messages/message.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import { amount, bytes, type Infer, listOf } from '../../lib/schema.ts';
import type { Mesh } from '../../mesh/types.ts';
import { PROPOSE_DEADLINE_MS } from '../types.ts';
import {
  type Attempt,
  decodeOutcome,
  GROUP_ITEMS_MAX,
  type Outcome,
  refused,
  unknown,
} from './attempt.ts';
import type { Host } from './server.ts';

/** A group of proposals for the leader. The answer has an `Outcome` for each. */
export const PROPOSE = declareMessage({
  method: 'consensus.propose',
  senders: ['replica'],
  body: v.object({
    deadlineMs: v.pipe(amount, v.gtValue(0)),
    items: listOf(bytes, GROUP_ITEMS_MAX),
  }),
  answer: v.array(v.unknown()),
  deadlineMs: PROPOSE_DEADLINE_MS,
  // These are the mesh's own limits, since every write of such a follower takes this way.
  bytesMax: 16 * 1024 * 1024,
  concurrentMax: 8192,
});

/** How much longer the sender waits than the leader does. */
const MARGIN_MS = 100;

/** Settles every attempt of `group`. A failure is `unknown` if the request may have arrived. */
export async function forwardByRequest(
  mesh: Pick<Mesh, 'request'>,
  group: readonly Attempt[],
  to: { readonly leader: NodeId; readonly deadlineMs: number; readonly signal: AbortSignal },
): Promise<void> {
  const { leader, deadlineMs, signal } = to;
  const body = { deadlineMs, items: group.map(({ data }) => data) };
  const request = { peer: leader, body, deadlineMs: deadlineMs + MARGIN_MS, signal };
  const outcomes = await askPeer(mesh, PROPOSE, request).then(
    (answer) => (answer.length === group.length ? answer : []),
    (error: unknown) => {
      const isRefused = hasCode(error, 'not-leader', 'overloaded');
      return group.map(() => (isRefused ? refused : unknown)(messageOf(error)));
    },
  );
  for (const [at, attempt] of group.entries()) attempt.settle(decodeOutcome(outcomes[at]));
}

/** Serves a forwarded request on the leader. */
export async function serveRequest(
  host: Host,
  { deadlineMs, items }: Infer<typeof PROPOSE.body>,
  from: NodeId,
): Promise<Outcome[]> {
  const endMs = host.clock.monotonicMs() + deadlineMs;
  host.onServing(from);
  const outcomes = await Promise.all(
    items.map((data) =>
      new Promise<Outcome>((settle) => host.append({ data, endMs, settle })).then(host.withResult),
    ),
  );
  host.hurry(from);
  return outcomes;
}
