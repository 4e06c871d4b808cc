/** Lets a part clean up when its run is interrupted. */

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/**
 * Calls `end` once: when the result is disposed, or earlier on SIGINT or SIGTERM. After a signal,
 * the process exits with 1 instead of completing the disposal. Otherwise the interrupted part would
 * fail as soon as its servers are gone, and the next part would start a lab just before the exit.
 */
export function endAtDisposalOrSignal(end: () => Promise<void>): AsyncDisposable {
  let ending: Promise<void> | undefined;
  let exiting: Promise<never> | undefined;
  const endOnce = () => {
    ending ??= end();
    return ending;
  };
  // A signal to the whole process group arrives twice.
  const interrupted = () => {
    exiting ??= endOnce()
      .catch(console.error)
      .then(() => process.exit(1));
  };
  for (const signal of SIGNALS) process.on(signal, interrupted);
  return {
    async [Symbol.asyncDispose]() {
      try {
        await endOnce();
      } finally {
        await exiting;
        for (const signal of SIGNALS) process.off(signal, interrupted);
      }
    },
  };
}
