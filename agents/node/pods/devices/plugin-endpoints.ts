/** The device plugins of a node: their registration, and the devices and health that they report. */

import type { Socket } from 'node:net';
import { basename, join } from 'node:path';
import { Code, ConnectError } from '@connectrpc/connect';
import { sleep } from '../../../../src/lib/async.ts';
import type { Clock } from '../../../../src/lib/clock.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import { isExtended } from '../../../../src/resources/common/resource-names.ts';
import {
  DevicePlugin,
  type DevicePluginOptions,
  Registration,
} from '../plugins/generated/device-plugin.generated.ts';
import { dialGrpc, type GrpcClient } from '../plugins/grpc.ts';
import { grpcMessageOf } from '../plugins/grpc-error.ts';
import { createGrpcServer } from '../plugins/grpc-server.ts';
import type { Plugin } from '../plugins/plugin.ts';
import { withRegisterHeaders } from './register-headers.ts';

export type EndpointsDeps = {
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
  /** Called when a resource's number of devices, or the health of one, has changed. */
  readonly onChange: () => void;
};

export type Connection = {
  readonly client: GrpcClient<typeof DevicePlugin>;
  readonly options: DevicePluginOptions;
};

type Resource = {
  /** Fires when another registration replaces this one. */
  readonly replaced: AbortController;
  connection: Connection | undefined;
  healthy: ReadonlySet<string>;
  /** As last reported: unlike `healthy`, it outlasts the plugin's connection. */
  unhealthy: ReadonlySet<string>;
  capacity: number;
  /** True once the resource has had no plugin for `GRACE_MS`. */
  isRetired: boolean;
};

const VERSION = 'v1beta1';
const RESOURCES_MAX = 256;
const CONNECT_TIMEOUT_MS = 10_000;
const CONNECT_RETRY_MS = 250;
const GRACE_MS = 300_000;

export class PluginEndpoints {
  readonly #deps: EndpointsDeps;
  readonly #resources = new Map<string, Resource>();

  /** `known`: the resources that had a plugin before a restart. */
  constructor(deps: EndpointsDeps, known: readonly string[]) {
    this.#deps = deps;
    for (const name of known) void this.#retire(this.#replace(name, undefined));
  }

  get resources(): ReadonlyMap<string, Readonly<Resource>> {
    return this.#resources;
  }

  /** Throws if the resource's plugin is not connected. */
  connection(resource: string): Connection {
    const connection = this.#resources.get(resource)?.connection;
    if (connection === undefined) throw new Error('it is not registered');
    return connection;
  }

  /** Serves a connection to the `kubelet.sock` in `directory`. */
  accept(socket: Socket, directory: string): void {
    const server = createGrpcServer((router) =>
      router.service(Registration, {
        register: async ({ resourceName: name, endpoint, version }) => {
          try {
            if (basename(endpoint) !== endpoint)
              throw new Error('the endpoint must be a file name');
            await this.register({
              name,
              endpoint: join(directory, endpoint),
              supportedVersions: [version],
            });
            return {};
          } catch (error) {
            throw new ConnectError(grpcMessageOf(error), Code.Unknown);
          }
        },
      }),
    );
    server.emit('connection', withRegisterHeaders(socket));
  }

  /** Connects to the plugin and watches its devices. Rejects with a message for the plugin. */
  async register({ name, endpoint, supportedVersions }: Plugin): Promise<void> {
    if (!supportedVersions.includes(VERSION)) {
      throw new Error(
        `requested API version "${supportedVersions}" is not supported by kubelet, only ${VERSION}`,
      );
    }
    if (!isExtended(name)) throw new Error(`the ResourceName "${name}" is invalid`);
    if (!this.#resources.has(name) && this.#resources.size >= RESOURCES_MAX) {
      throw new Error(`a node can have ${RESOURCES_MAX} resources of device plugins`);
    }
    const channel = dialGrpc(endpoint);
    const client = channel.client(DevicePlugin);
    const options = await this.#readOptions(client).catch((error: unknown) => {
      channel.close();
      throw error;
    });
    this.#deps.log.info({ resource: name, endpoint }, 'device plugin registered');
    const resource = this.#replace(name, { client, options });
    void this.#follow(name, resource).then(() => {
      channel.close();
      return this.#retire(resource);
    });
  }

  /** Retries for `CONNECT_TIMEOUT_MS`: some plugins register before their own socket listens. */
  async #readOptions(client: Connection['client']): Promise<DevicePluginOptions> {
    const { clock, signal } = this.#deps;
    const endMs = clock.monotonicMs() + CONNECT_TIMEOUT_MS;
    for (;;) {
      try {
        return await client.getDevicePluginOptions({}, { signal, timeoutMs: CONNECT_TIMEOUT_MS });
      } catch (error) {
        if (clock.monotonicMs() >= endMs) throw error;
        await sleep(CONNECT_RETRY_MS, clock, signal);
      }
    }
  }

  #replace(name: string, connection: Connection | undefined): Resource {
    const { replaced, capacity = 0, healthy = new Set<string>() } = this.#resources.get(name) ?? {};
    replaced?.abort();
    const resource = {
      replaced: new AbortController(),
      connection,
      healthy,
      unhealthy: this.#resources.get(name)?.unhealthy ?? new Set<string>(),
      capacity,
      isRetired: false,
    };
    this.#resources.set(name, resource);
    return resource;
  }

  /** Resolves when the plugin's stream has ended. */
  async #follow(name: string, resource: Resource): Promise<void> {
    const { log, onChange } = this.#deps;
    const signal = this.#signalOf(resource);
    const summary = () =>
      [resource.capacity, resource.healthy.size, ...[...resource.unhealthy].sort()].join();
    try {
      for await (const { devices } of this.connection(name).client.listAndWatch({}, { signal })) {
        const before = summary();
        resource.capacity = new Set(devices.map(({ ID }) => ID)).size;
        resource.healthy = new Set(
          devices.flatMap(({ ID, health }) => (health === 'Healthy' ? ID : [])),
        );
        resource.unhealthy = new Set(devices.map(({ ID }) => ID)).difference(resource.healthy);
        // Many plugins repeat their list every few seconds.
        if (before !== summary()) onChange();
      }
    } catch (error) {
      if (signal.aborted) return;
      log.warn({ resource: name, error: grpcMessageOf(error) }, 'device plugin disconnected');
    }
    resource.connection = undefined;
    resource.healthy = new Set();
    onChange();
  }

  async #retire(resource: Resource): Promise<void> {
    const signal = this.#signalOf(resource);
    await sleep(GRACE_MS, this.#deps.clock, signal).catch(() => {});
    if (signal.aborted) return;
    resource.capacity = 0;
    resource.isRetired = true;
    this.#deps.onChange();
  }

  #signalOf({ replaced }: Resource): AbortSignal {
    return AbortSignal.any([replaced.signal, this.#deps.signal]);
  }
}
