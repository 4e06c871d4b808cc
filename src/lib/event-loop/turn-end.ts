/**
 * Runs work after all events of this turn of the event loop have been handled. All of it runs in
 * one go, so that messages of several streams to one peer leave together. This causes no delay: the
 * loop does not sleep before.
 */

const RESOLVED = Promise.resolve();

let waiting: (() => void)[] = [];

/**
 * Calls `action` when the turn ends. An error is reported as uncaught, and the other actions still
 * run.
 */
export function atTurnEnd(action: () => void): void {
  waiting.push(action);
  if (waiting.length === 1) setImmediate(run);
}

/**
 * Calls `action` when the handler of the present event has returned, like `queueMicrotask`, which
 * costs an AsyncResource for each call. `action` must not throw.
 */
export function afterThisEvent(action: () => void): void {
  void RESOLVED.then(action);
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
