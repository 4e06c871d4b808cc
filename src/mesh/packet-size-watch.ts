/**
 * Finds out whether this node's link loses large packets, as with a wrong MTU.
 *
 * TCP repeats a lost packet for ever, and everything later on the connection waits behind it. The
 * mesh then closes the link as silent, and dials again. That succeeds at once, since a handshake
 * has only small packets. So a silent link that returns at once is the reason for a test, and a
 * node whose links are stable sends nothing.
 *
 * The test sends a small and a large echo request to a few peers. Either end may have the wrong
 * MTU, so this node blames itself only if it has tested two peers, a large packet was lost
 * where a small one arrived, and no large packet passed.
 */

import type { Evidence } from '../contracts/node-health.ts';
import { sleep } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { hasCode } from '../lib/errors.ts';
import type { Mesh, PeerEvent, PeerId } from './types.ts';

export type PacketSizeWatchComponents = {
  readonly mesh: Pick<Mesh, 'peers' | 'onPeer' | 'request'>;
  readonly clock: Clock;
  readonly evidence: Pick<Evidence, 'note'>;
};

/** The RPC method that answers with its body. */
export const ECHO_METHOD = 'mesh.echo';

/**
 * `passed`: the large echo arrived. `lost`: only the small echo arrived. `clogged`: neither did,
 * because an earlier large packet blocks the connection or because the peer is in trouble.
 */
type Outcome = 'passed' | 'lost' | 'clogged';

const SMALL = new Uint8Array(0);
/** More than a jumbo frame. */
const LARGE = new Uint8Array(10_000);
const SMALL_DEADLINE_MS = 1_000;
const LARGE_DEADLINE_MS = 3_000;
/** A link that returns within this time after its silence was not down for a lasting reason. */
const RETURN_MS = 10_000;
const PEERS_MAX = 4;
/** Failed tests in a row that make a symptom. */
const FAILURES = 2;
/** The pause after a test, and after a test during the symptom: each failure breaks links. */
const PAUSE_MS = { usual: 2_000, noted: 15_000 };
const DETAIL =
  'small packets reach other nodes, but large ones are lost; check the MTU of this machine and of its switch port';

export class PacketSizeWatch {
  readonly #components: PacketSizeWatchComponents;
  readonly #suspectsEveryLoss: boolean;
  readonly #stopping = new AbortController();
  readonly #unlisten: () => void;
  /** When the link to each peer was last closed as silent, until the link returns. */
  readonly #silentMs = new Map<PeerId, number>();
  /** When the link to each peer last gave a reason for a test. */
  readonly #suspectedMs = new Map<PeerId, number>();
  #isTesting = false;

  /**
   * With `suspectsEveryLoss`, every closed link starts a test. A worker needs that: it sends little,
   * so the replica is the end that notices the silence, and the worker sees only a closed link.
   */
  constructor(components: PacketSizeWatchComponents, { suspectsEveryLoss = false } = {}) {
    this.#components = components;
    this.#suspectsEveryLoss = suspectsEveryLoss;
    this.#unlisten = components.mesh.onPeer((event) => this.#onPeer(event));
  }

  stop(): void {
    this.#unlisten();
    this.#stopping.abort();
  }

  #onPeer({ kind, peer, silentMs }: PeerEvent): void {
    const nowMs = this.#components.clock.monotonicMs();
    const closedMs = this.#silentMs.get(peer);
    this.#silentMs.delete(peer);
    if (kind === 'disconnected') {
      if (silentMs !== undefined) this.#silentMs.set(peer, nowMs);
      if (!this.#suspectsEveryLoss) return;
    } else if (closedMs === undefined || nowMs - closedMs > RETURN_MS) return;
    this.#suspectedMs.set(peer, nowMs);
    if (!this.#isTesting) void this.#testUntilPassed();
  }

  async #testUntilPassed(): Promise<void> {
    const { clock, evidence } = this.#components;
    const { signal } = this.#stopping;
    this.#isTesting = true;
    let failures = 0;
    let isSuspect = true;
    while (isSuspect && !signal.aborted) {
      const outcomes = await this.#test();
      if (outcomes.includes('passed') || !this.#hasPeerToTest()) failures = 0;
      else if (outcomes.length >= 2 && outcomes.includes('lost')) failures++;
      const isNoted = failures >= FAILURES;
      evidence.note('link', isNoted ? DETAIL : undefined);
      isSuspect = isNoted || (!outcomes.includes('passed') && outcomes.length >= 2);
      await sleep(isNoted ? PAUSE_MS.noted : PAUSE_MS.usual, clock, signal).catch(() => {});
    }
    this.#isTesting = false;
  }

  /** False once all other members are metered or removed, so that no test could end the symptom. */
  #hasPeerToTest(): boolean {
    return (
      this.#stopping.signal.aborted || this.#components.mesh.peers().some(({ metered }) => !metered)
    );
  }

  /** Tests the peers that are connected, or were a moment ago; a metered peer is spared. */
  #test(): Promise<Outcome[]> {
    const { mesh, clock } = this.#components;
    const isFlapping = (peer: PeerId) =>
      clock.monotonicMs() - (this.#suspectedMs.get(peer) ?? -Infinity) < RETURN_MS;
    const peers = mesh
      .peers()
      .filter(({ peer, connected, metered }) => !metered && (connected || isFlapping(peer)));
    return Promise.all(peers.slice(0, PEERS_MAX).map(({ peer }) => this.#testPeer(peer)));
  }

  async #testPeer(peer: PeerId): Promise<Outcome> {
    if (!(await this.#echo(peer, SMALL, SMALL_DEADLINE_MS))) return 'clogged';
    return (await this.#echo(peer, LARGE, LARGE_DEADLINE_MS)) ? 'passed' : 'lost';
  }

  /** A peer of release 0.5.0 refuses the method, which also shows that the request arrived. */
  #echo(peer: PeerId, body: Uint8Array, deadlineMs: number): Promise<boolean> {
    const options = { deadlineMs, signal: this.#stopping.signal };
    return this.#components.mesh.request(peer, ECHO_METHOD, body, options).then(
      () => true,
      (error: unknown) => hasCode(error, 'remote-failed'),
    );
  }
}
