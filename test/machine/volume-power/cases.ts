/** The volumes that are written when the power goes. */

export type Role = 'primary' | 'other';

export type Case = {
  readonly writesThrough: boolean;
  /** The file systems of the volume, and of the disks that hold its images. Default ext4. */
  readonly fsType?: 'xfs';
  readonly diskType?: 'xfs';
  /** The copy that release 0.4.0 serves. Default none. */
  readonly released?: Role;
  /** Makes it a control: the disks get no flushes, or the primary's image is not synchronous. */
  readonly sabotage?: 'flushes' | 'attribute';
};

export const ROLES: readonly Role[] = ['primary', 'other'];

export const CASES: Readonly<Record<string, Case>> = {
  'through-xfs-on-ext4': { writesThrough: true, fsType: 'xfs' },
  'through-ext4-on-xfs': { writesThrough: true, diskType: 'xfs' },
  'flushing-released-primary': { writesThrough: false, released: 'primary' },
  'flushing-released-other': { writesThrough: false, released: 'other' },
  'control-without-flushes': { writesThrough: true, sabotage: 'flushes' },
  'control-without-attribute': { writesThrough: true, sabotage: 'attribute' },
};
