/** The bounds of a ReplicatedVolume's fields, for code that must not load its schema. */

export const FILE_SYSTEMS = ['xfs', 'ext4'] as const;
export const SIZE_BYTES_MAX = 1024 ** 4;
export const SIZE_UNIT_BYTES = 1024 * 1024;
/** The TCP ports of receivers, at their node's address in the pod network. */
export const RECEIVER_PORTS = { first: 27_000, last: 27_999 } as const;
/** While a volume is in doubt, nodes that got a copy after the backup add theirs to the list. */
export const COPIES_IN_DOUBT_MAX = 8;
/** A copy that has missed more branches than these is taken for an ancestor of the others. */
export const BRANCHES_MAX = 32;
/** The block of an image that holds its generation. */
export const GENERATION_BYTES = 4096;
