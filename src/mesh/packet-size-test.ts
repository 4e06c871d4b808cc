/**
 * Finds out whether this node's link loses large packets, as with a wrong MTU.
 *
 * The test sends a small and a large echo request to a few peers. Either end may have the wrong
 * MTU, so this node blames itself only if it has tested two peers, a large packet was lost
 * where a small one arrived, and no large packet passed.
 */

import type { Evidence } from '../contracts/node-health.ts';
import { sleep } from '../lib/async.ts';
import type { Clock } from '../lib/clock.ts';
import { hasCode } from '../lib/errors.ts';
import type { Mesh, PeerId } from './types.ts';

export type PacketSizeTestComponents = {
  readonly mesh: Pick<Mesh, 'request'>;
  readonly clock: Clock;
  readonly evidence: Pick<Evidence, 'note'>;
  /** The peers that are worth a test now. Undefined if this node has no peer that it may test. */
  readonly peers: () => readonly PeerId[] | undefined;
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
const PEERS_MAX = 4;
/** Failed tests in a row that make a symptom. */
const FAILURES = 2;
/** After so many tests in a row that not even a small echo survives, the link is simply down. */
const CLOGGED_MAX = 5;
/** The pause after a test, and after a test during the symptom: each failure breaks links. */
const PAUSE_MS = { usual: 2_000, noted: 15_000 };
const DETAIL =
  'small packets reach other nodes, but large ones are lost; check the MTU of this machine and of its switch port';

export class PacketSizeTest {
  readonly #components: PacketSizeTestComponents;
  readonly #stopping = new AbortController();
  #isTesting = false;

  constructor(components: PacketSizeTestComponents) {
    this.#components = components;
  }

  /** Starts the tests, unless they are running. */
  suspect(): void {
    if (this.#isTesting) return;
    void this.#testUntilPassed().catch((error: unknown) => {
      // A replica stops its mesh before this test, and a stopped mesh refuses to list its peers.
      if (!hasCode(error, 'aborted')) throw error;
    });
  }

  stop(): void {
    this.#stopping.abort();
  }

  async #testUntilPassed(): Promise<void> {
    const { clock, evidence } = this.#components;
    const { signal } = this.#stopping;
    this.#isTesting = true;
    let failures = 0;
    let clogged = 0;
    let isSuspect = true;
    while (isSuspect && !signal.aborted) {
      const peers = this.#components.peers()?.slice(0, PEERS_MAX);
      const outcomes = await Promise.all((peers ?? []).map((peer) => this.#testPeer(peer)));
      // Without a peer to test, no later test could end the symptom.
      const isCleared = peers === undefined || outcomes.includes('passed');
      if (isCleared) failures = 0;
      else if (outcomes.length >= 2 && outcomes.includes('lost')) failures++;
      clogged = outcomes.includes('lost') ? 0 : clogged + 1;
      const isNoted = failures >= FAILURES;
      evidence.note('link', isNoted ? DETAIL : undefined);
      isSuspect = isNoted || (!isCleared && outcomes.length >= 2 && clogged < CLOGGED_MAX);
      await sleep(isNoted ? PAUSE_MS.noted : PAUSE_MS.usual, clock, signal).catch(() => {});
    }
    this.#isTesting = false;
  }

  async #testPeer(peer: PeerId): Promise<Outcome> {
    if (!(await this.#echo(peer, SMALL, SMALL_DEADLINE_MS))) return 'clogged';
    return (await this.#echo(peer, LARGE, LARGE_DEADLINE_MS)) ? 'passed' : 'lost';
  }

  /**
   * A peer of release 0.5.0 refuses the method, to a worker with `not-admitted`. A refusal also shows
   * that the request arrived.
   */
  #echo(peer: PeerId, body: Uint8Array, deadlineMs: number): Promise<boolean> {
    const options = { deadlineMs, signal: this.#stopping.signal };
    return this.#components.mesh.request(peer, ECHO_METHOD, body, options).then(
      () => true,
      (error: unknown) => hasCode(error, 'remote-failed', 'not-admitted'),
    );
  }
}
