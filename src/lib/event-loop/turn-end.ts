/**
 * Runs work after all events of this turn of the event loop have been handled. All of it runs in
 * one go, so that messages of several streams to one peer leave together. This causes no delay: the
 * loop does not sleep before.
 */

let waiting: (() => void)[] = [];

/**
 * Calls `action` when the turn ends. An error is reported as uncaught, and the other actions still
 * run.
 */
export function atTurnEnd(action: () => void): void {
  waiting.push(action);
  if (waiting.length === 1) setImmediate(run);
}

function run(): void {
  const actions = waiting;
  waiting = [];
  let done = 0;
  try {
    for (const action of actions) {
      done++;
      action();
    }
  } finally {
    for (const action of actions.slice(done)) atTurnEnd(action);
  }
}
