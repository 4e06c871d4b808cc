/** Lets a part clean up when its run is interrupted. */

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Until the result is disposed, SIGINT and SIGTERM call `end`, and then exit with 1. */
export function endOnSignal(end: () => Promise<void>): Disposable {
  let isEnding = false;
  // A signal to the whole process group arrives twice.
  const interrupted = () => {
    if (!isEnding) void end().finally(() => process.exit(1));
    isEnding = true;
  };
  for (const signal of SIGNALS) process.on(signal, interrupted);
  return {
    [Symbol.dispose]() {
      for (const signal of SIGNALS) process.off(signal, interrupted);
    },
  };
}
