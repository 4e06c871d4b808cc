/**
 * Forwards proposals as releases up to 0.5.0 do: one request for each group, answered when the
 * leader has applied the group. A member uses this only with a member of such a release.
 */

import type { NodeId } from '../../../raft/types.ts';
import { hasCode, messageOf } from '../../lib/errors.ts';
import type { Mesh } from '../../mesh/types.ts';
import { type Attempt, decodeOutcome, type Outcome, refused, unknown } from './attempt.ts';
import type { Host } from './server.ts';
import { validGroup } from './wire.ts';

/** The RPC method by which the leader receives proposals. */
export const PROPOSE_METHOD = 'consensus.propose';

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
  const outcomes = await mesh
    .request(leader, PROPOSE_METHOD, body, { deadlineMs: deadlineMs + MARGIN_MS, signal })
    .then(
      (answer) => (Array.isArray(answer) && answer.length === group.length ? answer : []),
      (error: unknown) => {
        const isRefused = hasCode(error, 'not-leader', 'overloaded');
        return group.map(() => (isRefused ? refused : unknown)(messageOf(error)));
      },
    );
  for (const [at, attempt] of group.entries()) attempt.settle(decodeOutcome(outcomes[at]));
}

/** Serves a forwarded request on the leader. */
export async function serveRequest(host: Host, body: unknown, from: NodeId): Promise<Outcome[]> {
  const fields = (body ?? {}) as { deadlineMs?: unknown; items?: unknown };
  const { deadlineMs, items } = validGroup(fields.deadlineMs, fields.items);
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
