/**
 * Passes the TCP connections of sites on to the leader's fleet port, still encrypted. They do not go
 * through the mesh, where bytes from the internet would share a thread and a link with Raft.
 */

import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { withDeadline } from '../../../lib/async.ts';
import type { Clock } from '../../../lib/clock.ts';
import { joinHostPort } from '../../../lib/ip.ts';
import type { Registry } from '../../../lib/metrics.ts';
import { findingOf } from '../../../mesh/dial-failure.ts';
import { SocketMeter } from '../../../mesh/fleet/fleet-metrics.ts';
import type { FleetPort } from '../../../mesh/fleet/fleet-port.ts';
import type { Mesh } from '../../../mesh/types.ts';

export type ForwarderComponents = {
  readonly mesh: Pick<Mesh, 'serve' | 'request' | 'onPeer'>;
  readonly consensus: { status(): { readonly leader?: string | undefined } };
  readonly clock: Clock;
  readonly metrics: Pick<Registry, 'own'>;
};

type Target = { readonly host: string; readonly port: number };

/** Returns a Target only while the node runs the hub, so no connection is forwarded in a circle. */
const TARGET_METHOD = 'fleet.target';
const DEADLINE_MS = 5000;
/** Longer than both ends take to give up a silent connection. */
const SILENCE_MS = 90_000;
/** Sites may have found another way, and then no success would end the problem. */
const PROBLEM_MS = 600_000;

export class Forwarder {
  readonly #components: ForwarderComponents;
  readonly #meter: SocketMeter;
  readonly #sites = new Set<Socket>();
  /** The leader that was asked last. */
  #leader: string | undefined;
  #asking: Promise<Target | null> | undefined;
  #failure: { readonly text: string; readonly atMs: number } | undefined;

  /** @param host this node's address, at which the other replicas reach `port`. */
  constructor(components: ForwarderComponents, port: FleetPort, host: string) {
    const { mesh, metrics } = components;
    this.#components = components;
    this.#meter = new SocketMeter(metrics.own, 'forwarder');
    mesh.serve(TARGET_METHOD, async () => (port.ofHub ? { host, port: port.ofHub } : null));
    mesh.onPeer(({ kind, peer }) => {
      // A leader that lost its power closes nothing, and its sites would wait for their probes.
      if (kind === 'disconnected' && peer === this.#leader) this.reset();
    });
  }

  problem(): string | undefined {
    const { text, atMs = 0 } = this.#failure ?? {};
    return this.#components.clock.monotonicMs() - atMs < PROBLEM_MS ? text : undefined;
  }

  /** Forwards a paused socket. Without a hub it is closed, and the site dials again. */
  take(site: Socket): void {
    this.#meter.add(site);
    this.#sites.add(site);
    site.on('close', () => this.#sites.delete(site));
    site.setTimeout(SILENCE_MS, () => site.destroy());
    this.#forward(site).catch(() => site.destroy());
  }

  /** Closes all connections. */
  reset(): void {
    for (const site of this.#sites) site.destroy();
    this.#asking = undefined;
    this.#failure = undefined;
  }

  async #forward(site: Socket): Promise<void> {
    const { clock } = this.#components;
    const target = await this.#target();
    if (target === null || site.destroyed) return void site.destroy();
    const hub = connect({ ...target, noDelay: true }).on('error', () => {});
    site.on('close', () => hub.destroy());
    try {
      const deadline = { deadlineMs: DEADLINE_MS, clock, what: 'the dial' };
      await withDeadline((signal) => once(hub, 'connect', { signal }), deadline);
    } catch (error) {
      const text = describeFailure(target, error);
      if (!site.destroyed) this.#failure = { text, atMs: clock.monotonicMs() };
      throw error;
    }
    this.#failure = undefined;
    // Not at once: the hub's last bytes say why it closed.
    hub.on('close', () => site.destroySoon());
    site.pipe(hub).pipe(site);
  }

  /** Connections that arrive together share one request. */
  async #target(): Promise<Target | null> {
    const { leader } = this.#components.consensus.status();
    if (leader === undefined) return null;
    this.#leader = leader;
    this.#asking ??= this.#components.mesh
      .request(leader, TARGET_METHOD, null, { deadlineMs: DEADLINE_MS })
      .finally(() => {
        this.#asking = undefined;
      }) as Promise<Target | null>;
    return this.#asking;
  }
}

function describeFailure({ host, port }: Target, error: unknown): string {
  return (
    `sites that dial this node cannot be passed on to the leader at ${joinHostPort(host, port)} ` +
    `(${findingOf(error, false)}): open that TCP port between the replicas`
  );
}
