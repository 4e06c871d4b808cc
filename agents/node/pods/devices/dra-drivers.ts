/** The DRA drivers of a node: calls to them, and the removal of a lost driver's ResourceSlices. */

import type { Client } from '../../../../src/client/types.ts';
import { sleep } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { deleteIfPresent } from '../../../common/writes.ts';
import { DRAPlugin } from '../plugins/generated/dra.generated.ts';
import { DRAPlugin as BetaPlugin } from '../plugins/generated/dra-v1beta1.generated.ts';
import { dialGrpc, type GrpcClient } from '../plugins/grpc.ts';
import { grpcMessageOf } from '../plugins/grpc-error.ts';
import type { Plugin } from '../plugins/plugin.ts';

export type DriversDeps = {
  readonly client: Client;
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
  readonly nodeName: string;
};

export type ClaimReference = {
  readonly namespace: string;
  readonly name: string;
  readonly uid: string;
};

/** Without `requestNames`, a device belongs to all requests of its claim. */
export type PreparedDevice = {
  readonly requestNames: readonly string[];
  readonly cdiDeviceIds: readonly string[];
};

type Service = typeof DRAPlugin | typeof BetaPlugin;
type Driver = GrpcClient<typeof DRAPlugin> | GrpcClient<typeof BetaPlugin>;
type Response<R> = { readonly claims: Readonly<Record<string, R>> };

/** The supported API versions, the preferred one first. */
const SERVICES = new Map<string, Service>([
  ['v1.DRAPlugin', DRAPlugin],
  ['v1beta1.DRAPlugin', BetaPlugin],
]);
const CALL_TIMEOUT_MS = 45_000;
/**
 * How long a driver may be gone before its ResourceSlices are deleted. A driver that is being
 * updated returns within this time, and keeps its slices.
 */
const WIPE_DELAY_MS = 30_000;

export class DraDrivers {
  readonly #deps: DriversDeps;
  /** In the order of registration: during an update, the newest plugin of a name is called. */
  readonly #plugins = new Map<Plugin, Service>();
  /**
   * Cancels the pending deletion of a driver's ResourceSlices, by driver name. The key '' is the
   * deletion that follows the node's start and covers all drivers.
   */
  readonly #wipes = new Map<string, AbortController>();

  constructor(deps: DriversDeps) {
    this.#deps = deps;
    void this.#wipeLater('');
  }

  /** Throws if the plugin is refused. The error's message is reported to the plugin. */
  register(plugin: Plugin): void {
    const [, service] =
      [...SERVICES].find(([name]) => plugin.supportedVersions.includes(name)) ?? [];
    if (service === undefined) {
      throw new Error(`a DRA driver must support ${[...SERVICES.keys()].join(' or ')}`);
    }
    this.#plugins.set(plugin, service);
  }

  deregister(plugin: Plugin): void {
    this.#plugins.delete(plugin);
    void this.#wipeLater(plugin.name);
  }

  isRegistered(driver: string): boolean {
    return [...this.#plugins.keys()].some(({ name }) => name === driver);
  }

  /** NodePrepareResources. Idempotent, as the protocol demands of drivers. */
  async prepare(
    driver: string,
    claim: ClaimReference,
    signal: AbortSignal,
  ): Promise<readonly PreparedDevice[]> {
    const { devices } = await this.#call<{ error: string; devices: PreparedDevice[] }>(
      driver,
      claim,
      (client) =>
        client.nodePrepareResources({ claims: [claim] }, { signal, timeoutMs: CALL_TIMEOUT_MS }),
    );
    return devices.map(({ requestNames, cdiDeviceIds }) => ({ requestNames, cdiDeviceIds }));
  }

  /** NodeUnprepareResources. Idempotent, like `prepare`. */
  async unprepare(driver: string, claim: ClaimReference): Promise<void> {
    const { signal } = this.#deps;
    await this.#call<{ error: string }>(driver, claim, (client) =>
      client.nodeUnprepareResources({ claims: [claim] }, { signal, timeoutMs: CALL_TIMEOUT_MS }),
    );
  }

  async #call<R extends { readonly error: string }>(
    driver: string,
    claim: ClaimReference,
    send: (client: Driver) => Promise<Response<R>>,
  ): Promise<R> {
    const [plugin, service] = [...this.#plugins].findLast(([{ name }]) => name === driver) ?? [];
    if (!plugin || !service) throw new Error(`DRA driver ${driver} is not registered`);
    const channel = dialGrpc(plugin.endpoint);
    try {
      const result = (await send(channel.client(service) as Driver)).claims[claim.uid];
      if (result?.error === '') return result;
      throw new Error(result?.error ?? 'its response omits the claim');
    } catch (cause) {
      throw new Error(
        `DRA driver ${driver} failed for ResourceClaim ${claim.name}: ${grpcMessageOf(cause)}`,
        { cause },
      );
    } finally {
      channel.close();
    }
  }

  /**
   * After `WIPE_DELAY_MS`, deletes this node's ResourceSlices of `driver` ('' for any driver)
   * unless the driver is registered by then. Pods must not be scheduled for devices that no driver
   * can prepare.
   */
  async #wipeLater(driver: string): Promise<void> {
    const { client, clock, log, nodeName } = this.#deps;
    const wipe = new AbortController();
    this.#wipes.get(driver)?.abort();
    this.#wipes.set(driver, wipe);
    const signal = AbortSignal.any([wipe.signal, this.#deps.signal]);
    while (!signal.aborted) {
      try {
        await sleep(WIPE_DELAY_MS, clock, signal);
        const { items } = await client.list('ResourceSlice', {
          fieldSelector: `spec.nodeName=${nodeName}`,
        });
        for (const slice of items) {
          const owner = slice.spec.driver;
          const isDue = owner === driver || (driver === '' && !this.#wipes.has(owner));
          if (isDue && !this.isRegistered(owner))
            await deleteIfPresent(client, 'ResourceSlice', slice);
        }
        if (!signal.aborted) this.#wipes.delete(driver);
        return;
      } catch (error) {
        if (!signal.aborted)
          log.warn({ driver, error: messageOf(error) }, 'failed to delete ResourceSlices');
      }
    }
  }
}
