/**
 * The requests that `skein support-bundle` sends to its replica, and the replica to other nodes.
 */

/** A mesh protocol that returns a `MachineReport` as gzipped JSON. Only replicas may open it. */
export const REPORT_PROTOCOL = '/skein/support/1';
/** A control socket route that takes `{ node }`, and relays that node's report. */
export const REPORT_PATH = '/support/report';
/**
 * A control socket route that returns a line for each object: its key as JSON, a tab, the object.
 */
export const OBJECTS_PATH = '/support/objects';

/** The contents of a machine's files in the bundle, by file name. */
export type MachineReport = Readonly<Record<string, string>>;

/** Time for the slowest program, and for a megabyte over a bad link. */
export const REPORT_DEADLINE_MS = 180_000;
export const REPORT_BYTES_MAX = 32 * 1024 * 1024;
