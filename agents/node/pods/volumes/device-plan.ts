/** Decides how the block device of a `local` volume is prepared and mounted. Pure. */

/** What the node has found out about a device. */
export type DeviceState = {
  /** What blkid recognizes: a file system, or other content such as `LVM2_member`. */
  readonly type?: string | undefined;
  /** The kind of that content: `filesystem`, `raid`, `crypto` or `other`. */
  readonly usage?: string | undefined;
  /** The type of its partition table, such as `gpt`. */
  readonly partitionTable?: string | undefined;
  /** The mode of its file system, if that is mounted anywhere on the node. */
  readonly mountedAs?: 'ro' | 'rw' | undefined;
};

export type DeviceRequest = {
  readonly device: string;
  readonly fsType: string | undefined;
  readonly mountOptions: readonly string[];
  readonly readOnly: boolean;
};

export type DevicePlan =
  | { readonly kind: 'refused'; readonly why: string }
  | {
      readonly kind: 'mount';
      readonly before: 'format' | 'check' | 'nothing';
      readonly fsType: string;
      readonly options: readonly string[];
    };

const DEFAULT_TYPE = 'ext4';
/** The driver for ext4 also mounts the two older formats. */
const EXT_FAMILY = /^ext[234]$/;

const refused = (why: string): DevicePlan => ({ kind: 'refused', why });

/** A device is formatted only if it has no content that blkid knows, and a pod may write to it. */
export function planDevice(request: DeviceRequest, state: DeviceState): DevicePlan {
  const { device, readOnly, mountOptions } = request;
  const { type, usage, partitionTable, mountedAs } = state;
  const fsType = request.fsType || type || DEFAULT_TYPE;
  if (request.fsType && !/^[a-z0-9]+$/.test(request.fsType)) {
    return refused(
      `spec.local.fsType "${fsType}" is not a file system; use one such as ext4 or xfs`,
    );
  }
  // A disk that was partitioned can keep the signature of its former file system. Repairing or
  // mounting that file system would overwrite the partitions.
  if (partitionTable !== undefined) {
    return refused(
      `${device} has a partition table; give one of its partitions as spec.local.path`,
    );
  }
  if (type !== undefined && usage !== 'filesystem') {
    return refused(
      `${device} holds ${type}, which is not a file system; give another device as spec.local.path`,
    );
  }
  if (type !== undefined && type !== fsType && !(fsType === 'ext4' && EXT_FAMILY.test(type))) {
    return refused(
      `${device} holds ${type}, but spec.local.fsType is ${fsType}; the device is not formatted again, so create the volume with its type or with another device`,
    );
  }
  if (type === undefined && (readOnly || mountedAs !== undefined)) {
    const why = readOnly ? 'the volume is read-only' : 'the device is mounted';
    return refused(`no file system was found on ${device}, and none is made because ${why}`);
  }
  if (mountedAs === 'ro' && !readOnly) {
    return refused(
      `${device} is mounted read-only, so a pod that writes waits until it is unmounted`,
    );
  }
  // All mounts of a device share one file system, and so its mode. A pod that only reads from a
  // writable file system gets read-only mounts in its containers.
  const mode = mountedAs ?? (readOnly ? 'ro' : 'rw');
  const others = mountOptions.filter((option) => !['', 'ro', 'rw'].includes(option));
  const mayCheck = mountedAs === undefined && !readOnly;
  const before = type === undefined ? 'format' : mayCheck ? 'check' : 'nothing';
  return { kind: 'mount', before, fsType, options: [...others, mode] };
}
