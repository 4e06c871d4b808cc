/** Keeps a replica's fleet port open while its cluster is a hub, and reports why it cannot. */

import type { NodeConfig } from '../../../extension/host.ts';
import type { Timer } from '../../../lib/clock.ts';
import { messageOf } from '../../../lib/errors.ts';
import { HUB_KEY, isHub } from '../../../membership/hub-key.ts';
import { FleetPort } from '../../../mesh/fleet/fleet-port.ts';
import { listenAddress } from '../../../settings/own-addresses.ts';
import { resourcePrefixOf } from '../../../store/keys.ts';
import type { StoreReader, StoreWatch } from '../../../store/types.ts';
import type { Forwarder, ForwarderComponents } from './forwarder.ts';

type Components = ForwarderComponents & { readonly store: Pick<StoreReader, 'get' | 'watch'> };
type Config = Pick<NodeConfig, 'fleetPort' | 'bindAddress' | 'advertiseAddress'>;

type Phase =
  | { readonly kind: 'closed' }
  | { readonly kind: 'open'; readonly release: () => void }
  | { readonly kind: 'failed'; readonly problem: string; readonly retry: Timer };

const RETRY_MS = 10_000;

export class HubListener {
  /** Shared with the hub's transport, which takes the connections while this node leads. */
  readonly port: FleetPort;
  readonly #components: Components;
  readonly #config: Config;
  /** Undefined once stopped. */
  #watch: StoreWatch | undefined;
  #forwarder: Forwarder | undefined;
  #phase: Phase = { kind: 'closed' };
  #settled: Promise<void> = Promise.resolve();

  constructor(components: Components, config: Config) {
    const host = listenAddress(config, config.advertiseAddress);
    this.port = new FleetPort({ host, port: config.fleetPort });
    this.#components = components;
    this.#config = config;
    const started = components.store.watch(resourcePrefixOf(HUB_KEY), undefined, () =>
      this.#update(),
    );
    if (started.kind === 'watching') this.#watch = started.watch;
    this.#update();
  }

  /** Says why sites cannot connect through this node, with the remedy. */
  problem(): string | undefined {
    if (this.#phase.kind === 'failed') return this.#phase.problem;
    return this.#forwarder?.problem();
  }

  stop(): Promise<void> {
    this.#watch?.close();
    this.#watch = undefined;
    this.#update();
    return this.#settled;
  }

  #update(): void {
    this.#settled = this.#settled.then(async () => {
      const phase = this.#phase;
      if (phase.kind === 'failed') phase.retry.cancel();
      if (this.#watch !== undefined && isHub(this.#components.store)) {
        if (phase.kind !== 'open') this.#phase = await this.#open();
        return;
      }
      if (phase.kind === 'open') phase.release();
      this.#forwarder?.reset();
      this.#phase = { kind: 'closed' };
    });
  }

  async #open(): Promise<Phase> {
    try {
      const { Forwarder } = await import('./forwarder.ts');
      const [host] = this.#config.advertiseAddress;
      this.#forwarder ??= new Forwarder(this.#components, this.port, host);
      const { release } = await this.port.use('forwarder', (site) => this.#forwarder?.take(site));
      return { kind: 'open', release };
    } catch (error) {
      const retry = this.#components.clock.after(RETRY_MS, () => this.#update());
      return { kind: 'failed', problem: messageOf(error), retry };
    }
  }
}
