/** The end of a test process that is interrupted, or that has reached its deadline. */

/** On SIGTERM, SIGINT or tap's SIGALRM, awaits `end` and exits with code 1. */
export function endOnSignal(end: () => Promise<unknown>): void {
  // Not `once`: tap ends the process at once when it finds no other listener for the signal.
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGALRM'] as const) {
    process.on(
      signal,
      () =>
        void end()
          .catch(console.error)
          .finally(() => process.exit(1)),
    );
  }
}
