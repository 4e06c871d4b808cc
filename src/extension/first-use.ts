/** Loads a feature's controller when the cluster first uses the feature. */

import type { RunController } from '../../agents/cluster/common/controller.ts';
import { type Trigger, untilAny } from '../../agents/common/until-any.ts';
import type { KindName } from '../client/types.ts';

/** The triggers for any object of these kinds. */
export function anyOf(...kinds: KindName[]): Trigger[] {
  return kinds.map((kind) => ({ kind, holds: () => true }));
}

/** The body of a controller that calls `run` once a trigger holds. `run` imports the code. */
export function onFirstUse(triggers: readonly Trigger[], run: RunController): RunController {
  return async (context) => {
    await untilAny(context.client, triggers, context.signal);
    if (!context.signal.aborted) await run(context);
  };
}
