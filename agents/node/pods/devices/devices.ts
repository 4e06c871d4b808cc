/** The pod agent's access to devices. Device plugins and DRA are each loaded at their first use. */

import { join } from 'node:path';
import { sleep } from '../../../../src/lib/async.ts';
import { backoffMs } from '../../../../src/lib/backoff.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { formatQuantity, quantityFromUnits } from '../../../../src/resources/common/quantity.ts';
import type { Pod, ResourceStatus } from '../../../common/kinds.ts';
import { withPatience } from '../common/deadlines.ts';
import { type EventRecorder, podSubject } from '../common/events.ts';
import { type AnyContainer, uidOf } from '../common/pod-spec.ts';
import type { PluginHandlers } from '../plugins/plugin.ts';
import type { ContainerRequest, ContainerRuntime } from '../ports.ts';
import type { DevicePlugins } from './device-plugins.ts';
import type { DriversDeps } from './dra-drivers.ts';
import { listenForPlugins } from './kubelet-socket.ts';
import type { EndpointsDeps } from './plugin-endpoints.ts';
import type { PreparedClaims } from './prepared-claims.ts';
import { StateFile } from './state-file.ts';

export type DevicesDeps = DriversDeps &
  EndpointsDeps & {
    readonly runtime: ContainerRuntime;
    readonly events: EventRecorder;
  };

/** The fields of `PodsAgentOptions` that devices need. */
export type DevicesOptions = {
  readonly root: string;
  readonly kubeletDir?: string;
  readonly cdiDirs?: readonly string[];
};

/** The resources of device plugins, as the Node's status has them. */
export type DeviceCounts = Record<'capacity' | 'allocatable', Record<string, string>>;

const RELEASE_BACKOFF = { initialMs: 250, maxMs: 30_000 };
const CDI_DIRS = ['/etc/cdi', '/var/run/cdi'];

export class Devices {
  readonly handlers: PluginHandlers = {
    DRAPlugin: {
      register: async (plugin) => (await this.#loadClaims()).register(plugin),
      deregister: (plugin) => this.#claims?.drivers.deregister(plugin),
    },
    DevicePlugin: {
      register: async (plugin) => (await this.#loadPlugins()).endpoints.register(plugin),
      // Nothing to do: the end of the plugin's ListAndWatch stream already marks it as gone.
      deregister: () => {},
    },
  };
  readonly #deps: DevicesDeps;
  readonly #options: DevicesOptions;
  readonly #pluginsFile: StateFile;
  readonly #claimsFile: StateFile;
  #plugins: DevicePlugins | undefined;
  #claims: PreparedClaims | undefined;

  constructor(deps: DevicesDeps, options: DevicesOptions) {
    this.#deps = deps;
    this.#options = options;
    this.#pluginsFile = new StateFile(join(options.root, 'devices/plugins.json'), deps.log);
    this.#claimsFile = new StateFile(join(options.root, 'devices/claims.json'), deps.log);
  }

  /** Restores the saved state, and opens `kubelet.sock`. Call it before any pod is admitted. */
  async start(): Promise<void> {
    const { log, signal } = this.#deps;
    if (this.#pluginsFile.exists()) await this.#loadPlugins();
    if (this.#claimsFile.exists()) await this.#loadClaims();
    if (this.#options.kubeletDir === undefined) return;
    const directory = join(this.#options.kubeletDir, 'device-plugins');
    await listenForPlugins(
      directory,
      async (socket) => (await this.#loadPlugins()).endpoints.accept(socket, directory),
      signal,
    ).catch((error: unknown) => {
      log.warn({ error: messageOf(error) }, 'device plugins cannot register: check --kubelet-dir');
    });
  }

  counts(): DeviceCounts {
    const counts: DeviceCounts = { capacity: {}, allocatable: {} };
    for (const [name, { capacity, healthy }] of this.#plugins?.endpoints.resources ?? []) {
      counts.capacity[name] = quantityText(capacity);
      counts.allocatable[name] = quantityText(healthy.size);
    }
    return counts;
  }

  /** True if the pod has devices of this resource. */
  holds(podUid: string, resource: string): boolean {
    return this.#plugins?.holds(podUid, resource) ?? false;
  }

  /** The `allocatedResourcesStatus` of a container: the devices of device plugins only. */
  healthOf(podUid: string, container: string): ResourceStatus[] {
    return this.#plugins?.healthOf(podUid, container) ?? [];
  }

  /** The uids of the pods that have devices of device plugins. */
  holders(): Iterable<string> {
    return this.#plugins?.holders() ?? [];
  }

  /** Allocates and prepares the pod's devices, before each sandbox. Rejects with the reason. */
  async prepare(pod: Pod, signal: AbortSignal): Promise<void> {
    await this.#plugins?.allocate(pod, signal);
    if (!pod.spec.resourceClaims?.length) return;
    try {
      await (await this.#loadClaims()).prepare(pod, signal);
    } catch (error) {
      const message = `Failed to prepare dynamic resources: ${messageOf(error)}`;
      if (!signal.aborted) this.#warn(pod, 'FailedPrepareDynamicResources', message);
      throw error;
    }
  }

  /** The request with the container's devices. Rejects with the reason. */
  async addTo(
    request: ContainerRequest,
    { pod, spec }: { readonly pod: Pod; readonly spec: AnyContainer },
    signal: AbortSignal,
  ): Promise<ContainerRequest> {
    const { runtime, clock } = this.#deps;
    const edits = (await this.#plugins?.beforeStart(pod, spec, signal)) ?? [];
    const names = edits.flatMap(({ cdiDevices = [] }) => cdiDevices);
    if (spec.resources?.claims?.length) {
      names.push(...(await (await this.#loadClaims()).cdiDevices(pod, spec, signal)));
    }
    if (edits.length + names.length === 0) return request;
    const { resolveCdi } = await import('./cdi.ts');
    const { withEdits } = await import('./container-edits.ts');
    const ofSpecs = await resolveCdi(names, {
      directories: this.#options.cdiDirs ?? CDI_DIRS,
      runtimeVersion: async () =>
        (await withPatience('inspect', { clock, signal }, (inner) => runtime.info(inner))).version,
    });
    return withEdits(request, edits, ofSpecs);
  }

  /** Frees the devices of a pod without containers. Rejects if a driver fails; may be repeated. */
  async release(podUid: string): Promise<void> {
    await this.#plugins?.release(podUid);
    await this.#claims?.release(podUid);
  }

  /**
   * Repeats `release` until it succeeds. The pod must not finish earlier, because a finished pod's
   * claims are given to other pods. Rejects on abort.
   */
  async releaseWithRetries(pod: Pod, signal: AbortSignal): Promise<void> {
    for (let attempt = 0; ; attempt++) {
      try {
        return await this.release(uidOf(pod));
      } catch (error) {
        signal.throwIfAborted();
        this.#warn(pod, 'FailedUnprepareDynamicResources', messageOf(error));
        await sleep(backoffMs(attempt, RELEASE_BACKOFF), this.#deps.clock, signal);
      }
    }
  }

  #warn(pod: Pod, reason: string, message: string): void {
    this.#deps.events.record(podSubject(pod), { type: 'Warning', reason, message });
  }

  async #loadPlugins(): Promise<DevicePlugins> {
    const { DevicePlugins } = await import('./device-plugins.ts');
    this.#plugins ??= new DevicePlugins(this.#deps, this.#pluginsFile);
    return this.#plugins;
  }

  async #loadClaims(): Promise<PreparedClaims> {
    const { PreparedClaims } = await import('./prepared-claims.ts');
    this.#claims ??= new PreparedClaims(this.#deps, this.#claimsFile);
    return this.#claims;
  }
}

/**
 * Formats a count as the API stores it (`1k`). Otherwise the Node would be patched at every sync.
 */
function quantityText(count: number): string {
  return formatQuantity(quantityFromUnits(count, 'DecimalSI'));
}
