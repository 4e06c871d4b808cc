/** Probes one peer, and probes back for a peer that asks. */

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { networkInterfaces } from 'node:os';
import { sleep } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { hasCode } from '../../../../src/lib/errors.ts';
import { familyOf } from '../../../../src/lib/ip.ts';
import { kernelAnswers } from '../../../../src/lib/kernel-answers.ts';
import { RESOLVER_PORT } from '../../common/resolver-address.ts';
import type { Peer } from './peers.ts';
import type { PeerView, Result } from './verdict.ts';

/** The host's network. */
export interface ProbeNetwork {
  /** Sends a SYN, and resolves with true if it is accepted or refused. Never rejects; has a deadline. */
  answers(address: string, port: number): Promise<boolean>;
  /** The address from which the host would send to `address`; undefined without a route. */
  sourceFor(address: string): Promise<string | undefined>;
  isLocal(address: string): boolean;
}

export type CheckDeps = {
  readonly network: ProbeNetwork;
  readonly clock: Clock;
  /** The port of a node's API; undefined if the node is no member. */
  readonly apiPortOf: (node: string) => number | undefined;
  /**
   * Asks a node over the mesh to run `probeBack`. Rejects with remote-failed if the node's release
   * does not support that. Has a deadline.
   */
  readonly ask: (node: string, signal: AbortSignal) => Promise<PeerView>;
};

/** If half of all round trips are lost, all 14 attempts of both sides fail once in 16,000 checks. */
const ATTEMPTS = 10;
const ATTEMPTS_BACK = 4;
const ATTEMPT_INTERVAL_MS = 500;
/**
 * When to ask the peer to probe back, so that its attempts end together with this node's last
 * attempt.
 */
const ASK_AFTER_MS = (ATTEMPTS - ATTEMPTS_BACK) * ATTEMPT_INTERVAL_MS;

/** The network of this process. */
export const hostNetwork: ProbeNetwork = {
  answers: kernelAnswers,
  async sourceFor(address) {
    // Connecting a UDP socket looks up the route, and sends nothing.
    const socket = createSocket(familyOf(address) === 'IPv4' ? 'udp4' : 'udp6');
    socket.connect(RESOLVER_PORT, address);
    const source = await once(socket, 'connect').then(
      () => socket.address().address,
      () => undefined,
    );
    socket.close();
    return source;
  },
  isLocal: (address) =>
    Object.values(networkInterfaces()).some((all) => all?.some((one) => one.address === address)),
};

/** Probes a peer's tunnel, and gathers evidence if that fails. Never rejects. */
export async function checkPeer(deps: CheckDeps, peer: Peer, signal: AbortSignal): Promise<Result> {
  const answered = new AbortController();
  const ended = AbortSignal.any([answered.signal, signal]);
  const evidence = sleep(ASK_AFTER_MS, deps.clock, ended).then(
    () => gatherEvidence(deps, peer, ended),
    (): Result => ({ kind: 'silent', peer }),
  );
  if (!(await reachesTunnel(deps, peer, { attempts: ATTEMPTS, signal }))) return evidence;
  answered.abort();
  return { kind: 'reached', peer };
}

/** The result of a check if the peer's tunnel stays silent. Never rejects. */
async function gatherEvidence(deps: CheckDeps, peer: Peer, signal: AbortSignal): Promise<Result> {
  const [view, answersOutside, source] = await Promise.all([
    deps
      .ask(peer.name, signal)
      .catch((error: unknown) =>
        hasCode(error, 'remote-failed') ? undefined : ('silent' as const),
      ),
    reachesAddress(deps, peer, { attempts: ATTEMPTS_BACK, signal }),
    deps.network.sourceFor(peer.address),
  ]);
  if (view === 'silent') return { kind: 'silent', peer };
  // The peer's SYN and our answer have both passed through the tunnel. So the tunnel works, and our
  // probes failed only because the peer's own ports are closed.
  if (view?.reachesTunnel) return { kind: 'reached', peer };
  return { kind: 'failed', peer, view, answersOutside, source };
}

/** Probes for `asker`, who does not reach this node: the asker itself, and `others`. Never rejects. */
export async function probeBack(
  deps: CheckDeps,
  { asker, others }: { readonly asker: Peer; readonly others: readonly Peer[] },
  signal: AbortSignal,
): Promise<PeerView> {
  const limits = { attempts: ATTEMPTS_BACK, signal };
  const [tunnel, address, ...third] = await Promise.all([
    reachesTunnel(deps, asker, limits),
    reachesAddress(deps, asker, limits),
    ...others.map((other) => reachesTunnel(deps, other, limits)),
  ]);
  const reachedNodes = others.filter((_, index) => third[index]).map(({ name }) => name);
  return { reachesTunnel: tunnel, reachesAddress: address, reachedNodes };
}

type Limits = { readonly attempts: number; readonly signal: AbortSignal };

/** True if a node's tunnel address answers. The resolver's port comes first: it is closed at this address, so no process is woken. */
export function reachesTunnel(
  deps: Pick<CheckDeps, 'clock' | 'apiPortOf'> & {
    readonly network: Pick<ProbeNetwork, 'answers'>;
  },
  { name, tunnel }: Pick<Peer, 'name' | 'tunnel'>,
  limits: Limits,
): Promise<boolean> {
  const apiPort = deps.apiPortOf(name) ?? RESOLVER_PORT;
  const attempt = (index: number) =>
    deps.network.answers(tunnel, index % 2 ? apiPort : RESOLVER_PORT);
  return untilAnswered(deps.clock, attempt, limits);
}

/**
 * True if the peer's own address, outside the tunnel, answers. False without a probe if this host
 * has the same address, as virtual machines behind NAT do: each would only reach itself.
 */
async function reachesAddress(
  deps: CheckDeps,
  { name, address, isUndialable }: Peer,
  limits: Limits,
): Promise<boolean> {
  if (isUndialable || deps.network.isLocal(address)) return false;
  const port = deps.apiPortOf(name) ?? RESOLVER_PORT;
  return untilAnswered(deps.clock, () => deps.network.answers(address, port), limits);
}

/**
 * Repeats `attempt` until one is answered. A new attempt does not cancel the earlier ones, so that
 * on a slow link each has its whole deadline.
 */
async function untilAnswered(
  clock: Clock,
  attempt: (index: number) => Promise<boolean>,
  { attempts, signal }: Limits,
): Promise<boolean> {
  const answered = new AbortController();
  const ended = AbortSignal.any([answered.signal, signal]);
  const sent: Promise<void>[] = [];
  while (sent.length < attempts && !ended.aborted) {
    sent.push(
      attempt(sent.length).then((isAnswered) => (isAnswered ? answered.abort() : undefined)),
    );
    await sleep(ATTEMPT_INTERVAL_MS, clock, ended).catch(() => {});
  }
  if (!ended.aborted) await Promise.all(sent);
  return answered.signal.aborted;
}
