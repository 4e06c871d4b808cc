/** The registered CSI drivers, and calls to their Node service. */

import {
  Node,
  type NodeGetInfoResponse,
  NodeServiceCapability_RPC_Type as RPC,
} from '../../plugins/generated/csi.generated.ts';
import { dialGrpc, type GrpcClient } from '../../plugins/grpc.ts';
import type { CallOptions } from '../../plugins/grpc-call.ts';
import { Code, GrpcError } from '../../plugins/grpc-error.ts';
import type { Plugin } from '../../plugins/plugin.ts';

type Call<T> = (node: GrpcClient<typeof Node>, options: CallOptions) => Promise<T>;

export type Driver = {
  readonly plugin: Plugin;
  readonly nodeId: string;
  readonly topology: Readonly<Record<string, string>>;
  /** 0: no limit. */
  readonly volumesMax: number;
  can(capability: keyof typeof RPC): boolean;
  /** Rejects with a GrpcError. */
  call<T>(call: Call<T>): Promise<T>;
};

const CALL_TIMEOUT_MS = 120_000;
const INT32_MAX = 2 ** 31 - 1;
/** From the CSI specification. The name becomes part of paths. */
const DRIVER_NAME = /^[a-z0-9]([-a-z0-9.]{0,61}[a-z0-9])?$/i;
/** After an error with one of these codes, the driver may still be running the operation. */
const UNCERTAIN: readonly Code[] = [
  Code.Canceled,
  Code.DeadlineExceeded,
  Code.Unavailable,
  Code.ResourceExhausted,
  Code.Aborted,
];

export class Drivers {
  /** In the order of registration: of two sockets with one name, the newer is used. */
  readonly #byPlugin = new Map<Plugin, Driver>();
  readonly #stopping: AbortSignal;

  constructor(stopping: AbortSignal) {
    this.#stopping = stopping;
  }

  /** Asks the driver about itself and its node. Rejects if it is not usable. */
  async add(plugin: Plugin, signal: AbortSignal): Promise<void> {
    const { name, endpoint, supportedVersions } = plugin;
    if (!DRIVER_NAME.test(name))
      throw new Error(`${JSON.stringify(name)} is not a valid CSI driver name`);
    if (!supportedVersions.some((version) => /^v?1(\.|$)/.test(version))) {
      throw new Error(
        `CSI driver ${name} has the versions [${supportedVersions}]; this node needs 1.x`,
      );
    }
    const [info, { capabilities }] = await callAt(endpoint, signal, (node, options) =>
      Promise.all([node.nodeGetInfo({}, options), node.nodeGetCapabilities({}, options)]),
    );
    if (info.nodeId === '') throw new Error(`NodeGetInfo of CSI driver ${name} has no node_id`);
    this.#byPlugin.set(plugin, {
      plugin,
      nodeId: info.nodeId,
      topology: info.accessibleTopology?.segments ?? {},
      volumesMax: volumesMaxOf(info),
      can: (wanted) => capabilities.some(({ type }) => type.value?.type === RPC[wanted]),
      call: (call) => callAt(endpoint, this.#stopping, call),
    });
  }

  /** Asks a driver for its limit of volumes again. */
  async refreshLimit(driver: Driver): Promise<void> {
    const info = await driver.call((node, options) => node.nodeGetInfo({}, options));
    if (!this.#byPlugin.has(driver.plugin)) return;
    this.#byPlugin.set(driver.plugin, { ...driver, volumesMax: volumesMaxOf(info) });
  }

  remove(plugin: Plugin): void {
    this.#byPlugin.delete(plugin);
  }

  names(): readonly string[] {
    return [...this.#byPlugin.keys()].map(({ name }) => name);
  }

  find(name: string): Driver | undefined {
    return [...this.#byPlugin.values()].findLast(({ plugin }) => plugin.name === name);
  }

  /** Throws, with the kubelet's message, unless the driver is registered. */
  get(name: string): Driver {
    const driver = this.find(name);
    if (driver) return driver;
    throw new Error(`driver name ${name} not found in the list of registered CSI drivers`);
  }
}

function volumesMaxOf({ maxVolumesPerNode }: NodeGetInfoResponse): number {
  return Math.min(Number(maxVolumesPerNode), INT32_MAX);
}

/** True if the driver itself said that the operation failed and is over. */
export function isFinalError(error: unknown): error is GrpcError {
  return error instanceof GrpcError && error.isFromServer && !UNCERTAIN.includes(error.code);
}

/** A connection per call, so that a driver's restart needs no attention. */
async function callAt<T>(endpoint: string, signal: AbortSignal, call: Call<T>): Promise<T> {
  const channel = dialGrpc(endpoint);
  try {
    return await call(channel.client(Node), { signal, timeoutMs: CALL_TIMEOUT_MS });
  } finally {
    channel.close();
  }
}
