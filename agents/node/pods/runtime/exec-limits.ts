/** The limits of commands in containers, on every runtime. */

/** The output of execSync is truncated here, like upstream's probe output. */
export const OUTPUT_BYTES_MAX = 10 * 1024;

/** Time for a command whose client left to finish with the input that it has. */
export const HANG_UP_MS = 2_000;

/**
 * Correcting the OOM score takes more calls to the runtime. This is longer than a probe's default
 * timeout, so that an overloaded node, whose probes are all slow, does not get that work on top.
 */
export const PROBE_SCORE_DELAY_MS = 2_000;
