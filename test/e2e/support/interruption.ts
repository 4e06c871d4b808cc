/** The end of a test process that is interrupted, or that has reached its deadline. */

const ends: (() => Promise<unknown>)[] = [];

/** On SIGTERM, SIGINT or tap's SIGALRM, awaits the `end` of every call and exits with code 1. */
export function endOnSignal(end: () => Promise<unknown>): void {
  ends.push(end);
  if (ends.length > 1) return;
  // Not `once`: tap ends the process at once when it finds no other listener for the signal.
  for (const signal of ['SIGTERM', 'SIGINT', 'SIGALRM'] as const) process.on(signal, endAll);
}

function endAll(): void {
  void Promise.all(ends.map((end) => end().catch(console.error))).finally(() => process.exit(1));
}
