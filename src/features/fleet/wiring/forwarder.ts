/**
 * Passes the TCP connections of sites on to the leader's fleet port, still encrypted. They do not go
 * through the mesh, where bytes from the internet would share a thread and a link with Raft.
 */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import * as v from 'valibot';
import type { Inbox } from '../../../actors/messages/inbox.ts';
import { askPeer, declareMessage, NO_BODY } from '../../../actors/messages/message.ts';
import { withDeadline } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { joinHostPort } from '../../../lib/ip.ts';
import type { Registry } from '../../../lib/metrics.ts';
import { count } from '../../../lib/schema.ts';
import { findingOf } from '../../../mesh/dial-failure.ts';
import { SocketMeter } from '../../../mesh/fleet/fleet-metrics.ts';
import type { FleetPort } from '../../../mesh/fleet/fleet-port.ts';
import type { Mesh } from '../../../mesh/types.ts';

export type ForwarderComponents = {
  readonly mesh: Pick<Mesh, 'request' | 'onPeer'>;
  readonly inbox: Inbox;
  readonly consensus: { status(): { readonly leader?: string | undefined } };
  readonly clock: Clock;
  readonly metrics: Pick<Registry, 'own'>;
};

type Target = { readonly host: string; readonly port: number };
/** `destroySoon` first sends what the socket has buffered. */
type Ending = 'destroy' | 'destroySoon';

/**
 * Asks the leader for the address of its fleet port. A node answers with a Target only while it
 * runs the hub, so no connection is forwarded in a circle.
 */
export const FLEET_TARGET = declareMessage({
  method: 'fleet.target',
  senders: ['replica'],
  body: NO_BODY,
  answer: v.nullable(v.object({ host: v.string(), port: count })),
  deadlineMs: 5000,
});

const DIAL_DEADLINE_MS = 5000;
/** The idle timeout. It is longer than the site and the hub take to give up a silent connection. */
const SILENCE_MS = 90_000;
/**
 * A failure is reported for at most this long. Sites may since have connected through another node,
 * and then no successful dial here would ever clear it.
 */
const PROBLEM_MS = 600_000;
/**
 * How many sockets are closed in one turn of the event loop. A time budget would not work, because
 * most of the cost comes later, in the sockets' callbacks.
 */
const CLOSED_PER_TURN = 64;

export class Forwarder {
  readonly #components: ForwarderComponents;
  readonly #meter: SocketMeter;
  readonly #sites = new Set<Socket>();
  readonly #closing = new Map<Socket, Ending>();
  /** The leader that was asked last. */
  #leader: string | undefined;
  #asking: Promise<Target | null> | undefined;
  #failure: { readonly text: string; readonly atMs: number } | undefined;

  /** @param host this node's address, at which the other replicas reach `port`. */
  constructor(components: ForwarderComponents, port: FleetPort, host: string) {
    const { mesh, inbox, metrics } = components;
    this.#components = components;
    this.#meter = new SocketMeter(metrics.own, 'forwarder');
    inbox.serve(FLEET_TARGET, () => (port.ofHub ? { host, port: port.ofHub } : null));
    mesh.onPeer(({ kind, peer }) => {
      // A leader that loses power does not close its connections. Close them here, or the sites
      // would notice only when their probes time out.
      if (kind === 'disconnected' && peer === this.#leader) this.reset();
    });
  }

  problem(): string | undefined {
    const { text, atMs = 0 } = this.#failure ?? {};
    return this.#components.clock.monotonicMs() - atMs < PROBLEM_MS ? text : undefined;
  }

  /** Forwards a paused socket. If no node runs the hub, it is closed and the site dials again. */
  take(site: Socket): void {
    this.#meter.add(site);
    this.#sites.add(site);
    site.on('close', () => this.#sites.delete(site));
    site.setTimeout(SILENCE_MS, () => site.destroy());
    this.#forward(site).catch(() => site.destroy());
  }

  /** Closes all connections, within some turns of the event loop. */
  reset(): void {
    for (const site of this.#sites) this.#close(site, 'destroy');
    this.#asking = undefined;
    this.#failure = undefined;
  }

  async #forward(site: Socket): Promise<void> {
    const { clock } = this.#components;
    const target = await this.#target();
    if (target === null || site.destroyed) return void site.destroy();
    const hub = connect({ ...target, noDelay: true, allowHalfOpen: true }).on('error', () => {});
    site.on('close', () => hub.destroy());
    try {
      const deadline = { deadlineMs: DIAL_DEADLINE_MS, clock, what: 'the dial' };
      await withDeadline((signal) => once(hub, 'connect', { signal }), deadline);
    } catch (error) {
      const text = describeFailure(target, error);
      const isWanted = !site.destroyed && !this.#closing.has(site);
      if (isWanted) this.#failure = { text, atMs: clock.monotonicMs() };
      throw error;
    }
    this.#failure = undefined;
    // Flush before closing the site's socket, since the hub's last bytes say why it has closed.
    for (const event of ['end', 'close']) hub.on(event, () => this.#close(site, 'destroySoon'));
    site.pipe(hub).pipe(site, { end: false });
  }

  /**
   * Queues a socket to be closed. Thousands of connections end together when the leader dies, and
   * closing them all at once would block the event loop.
   */
  #close(site: Socket, ending: Ending): void {
    if (site.destroyed || this.#closing.get(site) === 'destroy') return;
    if (this.#closing.size === 0) this.#components.clock.soon(() => this.#closeSome());
    this.#closing.set(site, ending);
  }

  #closeSome(): void {
    for (const [site, ending] of this.#closing.entries().take(CLOSED_PER_TURN)) {
      this.#closing.delete(site);
      site[ending]();
    }
    if (this.#closing.size > 0) this.#components.clock.soon(() => this.#closeSome());
  }

  /** Connections that arrive together share one request. */
  async #target(): Promise<Target | null> {
    const { leader } = this.#components.consensus.status();
    if (leader === undefined) return null;
    this.#leader = leader;
    this.#asking ??= askPeer(this.#components.mesh, FLEET_TARGET, { peer: leader }).finally(() => {
      this.#asking = undefined;
    });
    return this.#asking;
  }
}

function describeFailure({ host, port }: Target, error: unknown): string {
  return (
    `sites that dial this node cannot be passed on to the leader at ${joinHostPort(host, port)} ` +
    `(${findingOf(error, false)}): open that TCP port between the replicas`
  );
}
