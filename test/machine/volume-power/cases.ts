/** The volumes that are written when the power goes. */

export type Role = 'primary' | 'other';

export type Case = {
  readonly writesThrough: boolean;
  /** Default: the volume has a loop device. */
  readonly usesNbd?: true;
  /** The file systems of the volume, and of the disks that hold its images. Default ext4. */
  readonly fsType?: 'xfs';
  readonly diskType?: 'xfs';
  /** The copy that the last release serves. Default none. */
  readonly released?: Role;
  /** Makes it a control: the disks get no flushes, or the primary's image is not synchronous. */
  readonly sabotage?: 'flushes' | 'attribute';
};

export const ROLES: readonly Role[] = ['primary', 'other'];

const NBD = { usesNbd: true } as const;

const ALL_CASES: Readonly<Record<string, Case>> = {
  'through-xfs-on-ext4': { writesThrough: true, fsType: 'xfs' },
  'through-ext4-on-xfs': { writesThrough: true, diskType: 'xfs' },
  'flushing-released-primary': { writesThrough: false, released: 'primary' },
  'flushing-released-other': { writesThrough: false, released: 'other' },
  'control-without-flushes': { writesThrough: true, sabotage: 'flushes' },
  'control-without-attribute': { writesThrough: true, sabotage: 'attribute' },
  'nbd-through-xfs-on-ext4': { ...NBD, writesThrough: true, fsType: 'xfs' },
  'nbd-through-ext4-on-xfs': {
    ...NBD,
    writesThrough: true,
    diskType: 'xfs',
    released: 'other',
  },
  'nbd-flushing-xfs-on-ext4': { ...NBD, writesThrough: false, fsType: 'xfs' },
  'nbd-flushing-ext4-on-xfs': { ...NBD, writesThrough: false, diskType: 'xfs' },
  'nbd-control-without-flushes': { ...NBD, writesThrough: false, sabotage: 'flushes' },
  'nbd-control-without-attribute': { ...NBD, writesThrough: true, sabotage: 'attribute' },
};

/** The cases whose names begin with `prefix`. */
export function casesNamed(prefix: string): Readonly<Record<string, Case>> {
  return Object.fromEntries(Object.entries(ALL_CASES).filter(([name]) => name.startsWith(prefix)));
}
