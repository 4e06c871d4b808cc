/** The devices that a node can reach, from ResourceSlices. Pure. */

import { type DeviceReference, deviceId } from '../../../../src/resources/common/device-claims.ts';
import type {
  Device,
  DeviceTaint,
  Node,
  ResourceSlice,
  ResourceSliceSpec,
} from '../../../common/kinds.ts';
import { matchesNodeSelector } from '../../../common/node-selectors.ts';
import { byName } from '../../../common/owners.ts';
import { newestOf } from '../../common/device-taints.ts';

export interface SliceView {
  /** The slices with this `spec.nodeName`; with '', those that have none. */
  slicesOfNode(name: string): readonly ResourceSlice[];
  /** The slices with this `poolId`. */
  slicesOfPool(id: string): readonly ResourceSlice[];
  /** The taints that DeviceTaintRules put on a device. */
  ruleTaintsOf(device: DeviceReference): readonly DeviceTaint[];
}

export type PoolDevice = {
  readonly id: string;
  readonly slice: ResourceSliceSpec;
  readonly device: Device;
  /** From its slice and from rules. */
  readonly taints: readonly DeviceTaint[];
  /** False while some slices of the pool's generation are missing. */
  readonly isPoolComplete: boolean;
};

/** `<driver>/<pool>`. */
export function poolId({ spec }: ResourceSlice): string {
  return `${spec.driver}/${spec.pool.name}`;
}

/** The devices of the newest generation of each pool, in the order of pools and slices by name. */
export function* devicesOf(node: Node, view: SliceView): Generator<PoolDevice> {
  const { name } = node.metadata;
  const reaches = ({ spec: { nodeName, nodeSelector, allNodes } }: ResourceSlice) =>
    nodeSelector ? matchesNodeSelector(nodeSelector, node) : allNodes || nodeName === name;
  const reachable = [...view.slicesOfNode(name), ...view.slicesOfNode('')].filter(reaches);
  for (const pool of new Set(reachable.map(poolId).sort())) {
    const slices = newestOf(view.slicesOfPool(pool)).sort(byName);
    const names = slices.flatMap(({ spec }) => (spec.devices ?? []).map((device) => device.name));
    if (new Set(names).size < names.length) continue;
    for (const { spec: slice } of slices.filter(reaches)) {
      const isPoolComplete = slice.pool.resourceSliceCount === slices.length;
      for (const device of slice.devices ?? []) {
        const reference = { driver: slice.driver, pool: slice.pool.name, device: device.name };
        const taints = [...(device.taints ?? []), ...view.ruleTaintsOf(reference)];
        yield { id: deviceId(reference), slice, device, taints, isPoolComplete };
      }
    }
  }
}

/**
 * An attribute's type and value as text. An attribute name without a domain belongs to the driver's
 * domain.
 */
export function attributeOf({ slice, device }: PoolDevice, qualified: string): string | undefined {
  const found = Object.entries(device.attributes ?? {}).find(
    ([name]) => name === qualified || `${slice.driver}/${name}` === qualified,
  );
  return found && JSON.stringify(found[1]);
}
