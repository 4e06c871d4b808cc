/** What the lab tells a process of hollow workers, and how their Nodes are marked. */

export type HollowSpec = {
  readonly name: string;
  /** An IPv4 address of this process's network namespace that no other worker has. */
  readonly address: string;
  readonly zone: string;
};

/** The body of `POST /start`. `token` is the join token for workers that have not joined yet. */
export type StartRequest = { readonly workers: readonly HollowSpec[]; readonly token?: string };

/** The body of `POST /stop`. */
export type StopRequest = { readonly names: readonly string[] };

/** The key of a label and of a NoSchedule taint, both with the value `true`. */
export const HOLLOW_KEY = 'skein.io/hollow';
/** An annotation that names the phase in which a pod stays. */
export const PHASE_ANNOTATION = 'skein.io/hollow-phase';
/** A hollow worker's name is this prefix followed by its number. */
export const HOLLOW_PREFIX = 'hollow';
