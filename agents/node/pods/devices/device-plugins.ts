/** Assigns the devices of device plugins to containers, and keeps the assignments on disk. */

import { messageOf } from '../../../../src/lib/errors.ts';
import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { quantityOf, unitsOf } from '../../../../src/resources/common/quantity.ts';
import type { Pod, ResourceStatus } from '../../../common/kinds.ts';
import { type AnyContainer, containersOf, uidOf } from '../common/pod-spec.ts';
import type { ContainerAllocateResponse } from '../plugins/generated/device-plugin.generated.ts';
import { grpcMessageOf } from '../plugins/grpc-error.ts';
import type { ContainerEdits } from './container-edits.ts';
import { type Connection, type EndpointsDeps, PluginEndpoints } from './plugin-endpoints.ts';
import type { StateFile } from './state-file.ts';

type Choice = { readonly container: string; readonly ids: readonly string[] };

type Allocation = Choice & {
  readonly podUid: string;
  readonly resource: string;
  readonly edits: ContainerEdits;
  /**
   * Whether the plugin wants PreStartContainer. If false, the container can restart while the
   * plugin is down.
   */
  readonly preStartRequired: boolean;
};

type Saved = { readonly resources: readonly string[]; readonly allocations: readonly Allocation[] };

/** A connection to a plugin, with the signal and timeout for the calls made for one pod. */
type Call = Connection & {
  readonly limits: { readonly signal: AbortSignal; readonly timeoutMs: number };
};

const CALL_TIMEOUT_MS = 30_000;
const CDI_ANNOTATION = 'cdi.k8s.io/';

export class DevicePlugins {
  readonly endpoints: PluginEndpoints;
  readonly #file: StateFile;
  /** Serializes allocations per resource, so that two pods cannot choose the same free devices. */
  readonly #choosing = new KeyedMutex();
  #allocations: readonly Allocation[];

  constructor(deps: EndpointsDeps, file: StateFile) {
    const saved = file.read<Saved>();
    this.#file = file;
    this.#allocations = saved?.allocations ?? [];
    const onChange = () => {
      deps.onChange();
      this.#save().catch((error: unknown) => {
        deps.log.warn(
          { error: messageOf(error) },
          'failed to save the resources of device plugins',
        );
      });
    };
    this.endpoints = new PluginEndpoints({ ...deps, onChange }, saved?.resources ?? []);
  }

  /** True if the pod has devices of this resource. */
  holds(podUid: string, resource: string): boolean {
    return this.#allocations.some((one) => one.podUid === podUid && one.resource === resource);
  }

  /** The devices of a container, each with the health that its plugin has last reported. */
  healthOf(podUid: string, container: string): ResourceStatus[] {
    return this.#allocations
      .filter((one) => one.podUid === podUid && one.container === container)
      .map(({ resource: name, ids }) => {
        const { unhealthy } = this.endpoints.resources.get(name) ?? {};
        const healthOf = (id: string) => (unhealthy?.has(id) ? 'Unhealthy' : 'Healthy');
        return { name, resources: ids.map((id) => ({ resourceID: id, health: healthOf(id) })) };
      });
  }

  /** The uids of the pods that have devices. */
  holders(): ReadonlySet<string> {
    return new Set(this.#allocations.map(({ podUid }) => podUid));
  }

  /** Allocates for all containers. A pod keeps its earlier devices if all of them are healthy. */
  async allocate(pod: Pod, signal: AbortSignal): Promise<void> {
    const resources = containersOf(pod).flatMap(({ spec }) => this.#resourcesOf(spec));
    for (const resource of new Set(resources)) await this.#allocate(pod, resource, signal);
  }

  /** Calls PreStartContainer where a plugin asks for it, and returns the container's edits. */
  async beforeStart(
    pod: Pod,
    spec: AnyContainer,
    signal: AbortSignal,
  ): Promise<readonly ContainerEdits[]> {
    const uid = uidOf(pod);
    for (const resource of this.#resourcesOf(spec)) {
      // The sandbox was created before the plugin first registered, so nothing is allocated yet.
      if (!this.holds(uid, resource)) await this.#allocate(pod, resource, signal);
    }
    const own = this.#allocations.filter(
      (one) => one.podUid === uid && one.container === spec.name,
    );
    for (const { resource, ids } of own.filter((one) => one.preStartRequired)) {
      await this.#call(resource, signal, async ({ client, options, limits }) => {
        if (options.preStartRequired)
          await client.preStartContainer({ devicesIds: [...ids] }, limits);
      });
    }
    return own.map(({ edits }) => edits);
  }

  /** Frees the pod's devices. Idempotent. */
  async release(podUid: string): Promise<void> {
    const others = this.#allocations.filter((one) => one.podUid !== podUid);
    if (others.length === this.#allocations.length) return;
    this.#allocations = others;
    await this.#save();
  }

  #resourcesOf(spec: AnyContainer): readonly string[] {
    return [...this.endpoints.resources.keys()].filter((resource) => countOf(spec, resource) > 0);
  }

  async #allocate(pod: Pod, resource: string, signal: AbortSignal): Promise<void> {
    const podUid = uidOf(pod);
    const unlock = await this.#choosing.take(resource, signal);
    await this.#call(resource, signal, async (call) => {
      const all = this.#allocations.filter((one) => one.resource === resource);
      const earlier = all.filter((one) => one.podUid === podUid);
      const taken = new Set(all.flatMap((one) => (one.podUid === podUid ? [] : one.ids)));
      const { healthy = [] } = this.endpoints.resources.get(resource) ?? {};
      const free = new Set([...healthy].filter((id) => !taken.has(id)));
      const isKept =
        earlier.length > 0 && earlier.every(({ ids }) => ids.every((id) => free.has(id)));
      const choices = isKept ? earlier : await chooseDevices(call, pod, { resource, free });
      const { preStartRequired } = call.options;
      const made: Allocation[] = [];
      for (const { container, ids } of choices) {
        const request = { containerRequests: [{ devicesIds: [...ids] }] };
        const [response] = (await call.client.allocate(request, call.limits)).containerResponses;
        if (response === undefined) throw new Error('the response to Allocate has no container');
        made.push({ podUid, resource, container, ids, edits: editsOf(response), preStartRequired });
      }
      this.#allocations = [...this.#allocations.filter((one) => !earlier.includes(one)), ...made];
      await this.#save();
    }).finally(unlock);
  }

  async #call(
    resource: string,
    signal: AbortSignal,
    work: (call: Call) => Promise<void>,
  ): Promise<void> {
    try {
      await work({
        ...this.endpoints.connection(resource),
        limits: { signal, timeoutMs: CALL_TIMEOUT_MS },
      });
    } catch (cause) {
      throw new Error(`device plugin of ${resource}: ${grpcMessageOf(cause)}`, { cause });
    }
  }

  /**
   * Saves resources and allocations. A retired resource without allocations is left out, so it is
   * forgotten at the next restart. Until then the Node shows 0 of it.
   */
  #save(): Promise<void> {
    const allocations = this.#allocations;
    const resources = [...this.endpoints.resources]
      .filter(
        ([name, { isRetired }]) => !isRetired || allocations.some((one) => one.resource === name),
      )
      .map(([name]) => name);
    return this.#file.write({ resources, allocations } satisfies Saved);
  }
}

function countOf({ resources }: AnyContainer, resource: string): number {
  return unitsOf(quantityOf(resources?.limits?.[resource]));
}

/**
 * Chooses each container's devices and removes them from `free`. Later containers reuse an init
 * container's devices, as the scheduler assumes.
 */
async function chooseDevices(
  { client, options, limits }: Call,
  pod: Pod,
  { resource, free }: { readonly resource: string; readonly free: Set<string> },
): Promise<readonly Choice[]> {
  const choices: Choice[] = [];
  const reusable = new Set<string>();
  for (const { spec, role } of containersOf(pod)) {
    const count = countOf(spec, resource);
    if (count === 0) continue;
    const available = [...reusable, ...free];
    if (available.length < count) {
      throw new Error(
        `requested number of devices unavailable. Requested: ${count}, Available: ${available.length}`,
      );
    }
    let preferred: readonly string[] = [];
    if (options.getPreferredAllocationAvailable && reusable.size < count) {
      const request = {
        availableDeviceIDs: available,
        mustIncludeDeviceIDs: [...reusable],
        allocationSize: count,
      };
      const response = await client.getPreferredAllocation(
        { containerRequests: [request] },
        limits,
      );
      preferred = response.containerResponses[0]?.deviceIDs.filter((id) => free.has(id)) ?? [];
    }
    const ids = [...new Set([...reusable, ...preferred, ...free])].slice(0, count);
    for (const id of ids) {
      free.delete(id);
      if (role === 'init') reusable.add(id);
      else reusable.delete(id);
    }
    choices.push({ container: spec.name, ids });
  }
  return choices;
}

function editsOf({
  envs,
  mounts,
  devices,
  annotations,
  cdiDevices,
}: ContainerAllocateResponse): ContainerEdits {
  const annotated = Object.entries(annotations).flatMap(([key, names]) =>
    key.startsWith(CDI_ANNOTATION) ? names.split(',') : [],
  );
  return {
    env: Object.entries(envs).map(([name, value]) => `${name}=${value}`),
    mounts: mounts.map(({ hostPath, containerPath, readOnly }) => ({
      hostPath,
      containerPath,
      readOnly,
    })),
    devices: devices.map(({ hostPath, containerPath, permissions }) => ({
      hostPath,
      containerPath: containerPath || hostPath,
      permissions: permissions || 'rwm',
    })),
    cdiDevices: [...cdiDevices.map(({ name }) => name), ...annotated],
  };
}
