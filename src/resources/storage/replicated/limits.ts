/** The bounds of a ReplicatedVolume's fields, for code that must not load its schema. */

export const FILE_SYSTEMS = ['xfs', 'ext4'] as const;
export const SIZE_BYTES_MAX = 1024 ** 4;
export const SIZE_UNIT_BYTES = 1024 * 1024;
/**
 * The TCP ports of receivers, the daemons that take a primary's writes on other nodes. They listen
 * at their node's address in the pod network.
 */
export const RECEIVER_PORTS = { first: 27_000, last: 27_999 } as const;
/**
 * The most copies that a status can list. It is above the normal maximum because, after a restore,
 * nodes that got a copy after the backup was taken add their copies to the list.
 */
export const COPIES_IN_DOUBT_MAX = 8;
/**
 * How many branches of a volume's history the status remembers. A copy whose generation is older
 * than all of them is assumed to be an ancestor of the other copies.
 */
export const BRANCHES_MAX = 32;
/** The size of the block in which a copy's image stores its generation. */
export const GENERATION_BYTES = 4096;
