/** Creates, limits and removes single cgroups through either cgroup driver. */

import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../../../../src/lib/errors.ts';
import type { Logger } from '../../../../src/lib/logger.ts';
import type { Hierarchies } from './hierarchies.ts';
import type { GroupLimits } from './limits.ts';
import { changeSlice, sliceProperties, startSlice, stopSlice } from './systemd.ts';
import { type Group, type GroupDriver, groupPath, parentName } from './tree.ts';

/** Remembers the limits that took effect, and only those. Calls for one cgroup must not overlap. */
export class GroupWriter {
  readonly driver: GroupDriver;
  readonly #hierarchies: Hierarchies;
  readonly #log: Logger;
  /** The applied limits by cgroup path. `failed`: the last attempt failed and has been logged. */
  readonly #applied = new Map<string, GroupLimits | 'failed'>();

  constructor(
    components: { readonly hierarchies: Hierarchies; readonly log: Logger },
    driver: GroupDriver,
  ) {
    this.driver = driver;
    this.#hierarchies = components.hierarchies;
    this.#log = components.log;
  }

  /**
   * Creates the cgroup if it is missing and sets its limits. Does nothing if they are unchanged.
   */
  async apply(group: Group, limits: GroupLimits): Promise<void> {
    const path = groupPath(group, this.driver);
    if (isDeepStrictEqual(this.#applied.get(path), limits)) return;
    // Forget the old limits first: a failure may leave some of them changed.
    this.#applied.delete(path);
    if (this.driver === 'systemd') await this.#applyToSlice(group, limits);
    else {
      await this.#hierarchies.make(path);
      await this.#hierarchies.limit(path, limits);
    }
    this.#applied.set(path, limits);
  }

  /** As `apply`, but resolves with false on failure. Logs the first of consecutive failures. */
  async tryApply(group: Group, limits: GroupLimits): Promise<boolean> {
    const path = groupPath(group, this.driver);
    const isLogged = this.#applied.get(path) === 'failed';
    try {
      await this.apply(group, limits);
      return true;
    } catch (error) {
      this.#applied.set(path, 'failed');
      const facts = { group: path, error: messageOf(error) };
      if (!isLogged) this.#log.warn(facts, 'setting the limits of a cgroup failed, retrying');
      return false;
    }
  }

  /** Removes the cgroup with its descendants. Idempotent; rejects while it has processes. */
  async remove(group: Group): Promise<void> {
    const path = groupPath(group, this.driver);
    this.#applied.delete(path);
    if (this.driver === 'systemd' && (await this.#hierarchies.has(path))) {
      // The directories are removed below even if this fails.
      await stopSlice(parentName(group, this.driver)).catch(() => {});
    }
    // This also covers hierarchies in which only the runtime created the cgroup.
    await this.#hierarchies.remove(path);
  }

  async #applyToSlice(group: Group, limits: GroupLimits): Promise<void> {
    const [slice, path] = [parentName(group, this.driver), groupPath(group, this.driver)];
    const version = await this.#hierarchies.version();
    const properties = sliceProperties(limits, version);
    if (!(await this.#hierarchies.has(path))) await startSlice(slice, properties);
    else if (properties.length > 0) await changeSlice(slice, properties);
    // systemd has no property for hugetlb, nor for the swappiness of v1.
    const { hugePages, noSwap } = limits;
    await this.#hierarchies.limit(path, {
      ...(hugePages && { hugePages }),
      ...(noSwap && version === 1 && { noSwap }),
    });
  }
}
