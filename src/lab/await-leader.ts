/** Waits for a cluster's leader, and tells a leader that answers slowly from a missing leader. */

import type { NodeStatusReport } from '../control/types.ts';
import { SkeinError } from '../lib/errors.ts';
import type { LoggedTerm } from './terms.ts';
import { pause, waitUntil } from './wait.ts';

export type LeaderClaim = Pick<NodeStatusReport, 'node' | 'role' | 'quorum' | 'term'>;

export type LeaderSources = {
  readonly hosts: readonly string[];
  /** Asks a host and waits until `signal` fires. Undefined if no process answers. */
  ask(host: string, signal: AbortSignal): Promise<LeaderClaim | undefined>;
  terms(): Promise<readonly LoggedTerm[]>;
};

/** How long the answers of the other hosts wait for that of a slow host. */
const ROUND_MS = 1_000;

/** Returns the node that leads with a quorum in the newest term. Pure. */
export function leaderAmong(claims: readonly (LeaderClaim | undefined)[]): string | undefined {
  const leading = claims.filter((claim) => claim?.role === 'leader' && claim.quorum);
  return leading.sort((a, b) => (b?.term ?? 0) - (a?.term ?? 0))[0]?.node;
}

/**
 * Resolves with the host that says that it leads, however long its answer takes. A request that is
 * still open at the end of a round stays open, and its answer counts in a later round. At the
 * deadline, rejects with deadline-exceeded and with what the logs tell.
 */
export async function awaitLeader(sources: LeaderSources, deadlineMs: number): Promise<string> {
  const done = new AbortController();
  const open = new Map<string, Promise<void>>();
  const answers: (LeaderClaim | undefined)[] = [];
  const ask = async (host: string): Promise<void> => {
    answers.push(await sources.ask(host, done.signal));
    open.delete(host);
  };
  const round = async (): Promise<string | undefined> => {
    for (const host of sources.hosts) if (!open.has(host)) open.set(host, ask(host));
    const ended = new AbortController();
    await Promise.race([Promise.all(open.values()), pause(ROUND_MS, ended.signal)]);
    ended.abort();
    return leaderAmong(answers.splice(0));
  };
  try {
    return await waitUntil('a leader', round, { deadlineMs });
  } catch (cause) {
    const verdict = explainNoAnswer((await sources.terms()).at(-1), [...open.keys()]);
    const text = `no host said within ${deadlineMs / 1000} s that it leads: ${verdict}`;
    throw new SkeinError('deadline-exceeded', text, { cause });
  } finally {
    done.abort();
  }
}

/** `silent` are the hosts that have accepted a request and not answered it. */
function explainNoAnswer(newest: LoggedTerm | undefined, silent: readonly string[]): string {
  if (newest === undefined) return 'no log names a leader, which needs --log-level=info';
  const { host, term, gainedAt, lostAt } = newest;
  const gained = `${host} gained term ${term} at ${gainedAt}`;
  if (lostAt) return `there is no leader; ${gained} and lost it at ${lostAt}, and none followed`;
  if (silent.includes(host)) return `the leader is slow or frozen; ${gained} but does not answer`;
  return `there is no leader; ${gained} but has ended or has no quorum, and none followed`;
}
