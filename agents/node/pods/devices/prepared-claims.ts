/** The ResourceClaims that pods of this node use: prepared for each pod, unprepared after the last. */

import { KeyedMutex } from '../../../../src/lib/keyed-mutex.ts';
import { claimNameOf, isReservedForPod } from '../../../../src/resources/common/device-claims.ts';
import type { Pod, PodResourceClaim } from '../../../common/kinds.ts';
import { isControlledBy } from '../../../common/owners.ts';
import { withTimeout } from '../common/deadlines.ts';
import { type AnyContainer, uidOf } from '../common/pod-spec.ts';
import type { Plugin } from '../plugins/plugin.ts';
import {
  type ClaimReference,
  DraDrivers,
  type DriversDeps,
  type PreparedDevice,
} from './dra-drivers.ts';
import type { StateFile } from './state-file.ts';

/**
 * One entry of a pod's `spec.resourceClaims`, with all that is needed to prepare and unprepare the
 * claim while the API is unreachable.
 */
type Use = {
  readonly podUid: string;
  readonly entry: string;
  readonly claim: ClaimReference;
  readonly drivers: readonly string[];
  /** Absent until all drivers have answered. */
  devices?: readonly PreparedDevice[];
};

export class PreparedClaims {
  readonly drivers: DraDrivers;
  readonly #deps: DriversDeps;
  readonly #file: StateFile;
  readonly #uses: Set<Use>;
  /** Serializes calls per claim: one pod's unprepare must not overtake the next pod's prepare. */
  readonly #calls = new KeyedMutex();

  constructor(deps: DriversDeps, file: StateFile) {
    this.drivers = new DraDrivers(deps);
    this.#deps = deps;
    this.#file = file;
    this.#uses = new Set(file.read<readonly Use[]>());
  }

  /**
   * Registers a driver. Also writes the state file, because its existence makes the next process
   * load DRA and delete the ResourceSlices of drivers that do not return.
   */
  async register(plugin: Plugin): Promise<void> {
    await this.#save();
    this.drivers.register(plugin);
  }

  /** Prepares all claims of the pod, also those that no container names. */
  async prepare(pod: Pod, signal: AbortSignal): Promise<void> {
    for (const entry of pod.spec.resourceClaims ?? []) await this.#prepare(pod, entry, signal);
  }

  /** The CDI devices of the claims and requests that the container names. */
  async cdiDevices(pod: Pod, spec: AnyContainer, signal: AbortSignal): Promise<readonly string[]> {
    const ids: string[] = [];
    for (const { name, request } of spec.resources?.claims ?? []) {
      const entry = pod.spec.resourceClaims?.find((one) => one.name === name) ?? { name };
      const devices = this.#useOf(pod, entry)?.devices ?? (await this.#prepare(pod, entry, signal));
      for (const { requestNames, cdiDeviceIds } of devices) {
        const isNamed = requestNames.some((one) => one.split('/', 1)[0] === request);
        if (!request || requestNames.length === 0 || isNamed) ids.push(...cdiDeviceIds);
      }
    }
    return ids;
  }

  /** Ends the pod's uses. Rejects if a driver fails; may be repeated. */
  async release(podUid: string): Promise<void> {
    for (const use of [...this.#uses].filter((one) => one.podUid === podUid)) {
      const { claim, drivers } = use;
      const unlock = await this.#calls.take(claim.uid);
      try {
        const isShared = [...this.#uses].some((one) => one !== use && one.claim.uid === claim.uid);
        for (const driver of isShared ? [] : drivers) await this.drivers.unprepare(driver, claim);
        this.#uses.delete(use);
        await this.#save();
      } finally {
        unlock();
      }
    }
  }

  #useOf(pod: Pod, { name }: PodResourceClaim): Use | undefined {
    return [...this.#uses].find(({ podUid, entry }) => podUid === uidOf(pod) && entry === name);
  }

  async #prepare(
    pod: Pod,
    entry: PodResourceClaim,
    signal: AbortSignal,
  ): Promise<readonly PreparedDevice[]> {
    const use = this.#useOf(pod, entry) ?? (await this.#lookUp(pod, entry, signal));
    if (use === undefined) return [];
    // Fail before the use is recorded. A recorded use must be unprepared, so with a driver that was
    // never installed the pod could never be deleted.
    const missing = use.drivers.find((driver) => !this.drivers.isRegistered(driver));
    if (missing !== undefined) throw new Error(`DRA driver ${missing} is not registered`);
    const unlock = await this.#calls.take(use.claim.uid, signal);
    try {
      // Record the use first: a call that fails or is cut off by a crash may prepare something.
      this.#uses.add(use);
      await this.#save();
      const devices: PreparedDevice[] = [];
      for (const driver of use.drivers)
        devices.push(...(await this.drivers.prepare(driver, use.claim, signal)));
      use.devices = devices;
      await this.#save();
      return devices;
    } finally {
      unlock();
    }
  }

  /** Undefined if the entry needs no claim. Throws unless the pod may use it. */
  async #lookUp(pod: Pod, entry: PodResourceClaim, signal: AbortSignal): Promise<Use | undefined> {
    const { client, clock } = this.#deps;
    const { namespace = '' } = pod.metadata;
    const name = claimNameOf(pod, entry);
    if (name === null) return undefined;
    if (name === undefined)
      throw new Error(`the ResourceClaim for ${entry.name} is not created yet`);
    const claim = await withTimeout('api', { clock, signal }, () =>
      client.get('ResourceClaim', { namespace, name }),
    );
    const isOwn = entry.resourceClaimName !== undefined || isControlledBy(claim, pod);
    if (!isOwn || !isReservedForPod(claim, pod)) {
      throw new Error(
        `ResourceClaim ${name} is not reserved for this pod: leave spec.nodeName to the scheduler`,
      );
    }
    const { results = [] } = claim.status?.allocation?.devices ?? {};
    return {
      podUid: uidOf(pod),
      entry: entry.name,
      claim: { namespace, name, uid: claim.metadata.uid ?? '' },
      drivers: [...new Set(results.map(({ driver }) => driver))],
    };
  }

  #save(): Promise<void> {
    return this.#file.write([...this.#uses]);
  }
}
