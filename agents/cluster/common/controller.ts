/**
 * The common shell of controllers: an actor that runs one controller inside a leadership scope.
 * Everything that a controller starts uses one signal, which fires when leadership ends or the
 * actor stops; all its writes carry the scope's term. A controller that throws crashes its actor,
 * and supervision restarts it.
 */

import type { ActorContext, Behaviour, LeadershipScope } from '../../../src/actors/types.ts';
import { createEventRecorder, type EventRecorder } from '../../../src/client/events.ts';
import type { Client } from '../../../src/client/types.ts';
import type { Journal } from '../../../src/contracts/journal.ts';
import type { Clock } from '../../../src/lib/clock.ts';
import type { Logger } from '../../../src/lib/logger.ts';
import type { Random } from '../../../src/lib/random.ts';
import { identityOf } from '../../common/identity.ts';

/** Dependencies of every controller. */
export type ControllerDeps = {
  readonly client: Client;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Default: decisions are not recorded. */
  readonly journal?: Pick<Journal, 'record'>;
};

/** The context of a running controller. */
export type ControllerContext = ControllerDeps & {
  /** Fires when leadership ends or the actor stops. */
  readonly signal: AbortSignal;
  readonly term: number;
  /** The identity of `client`. */
  readonly user: { readonly name: string; readonly groups: readonly string[] };
  readonly events: EventRecorder;
};

export type ControllerOptions = {
  /** The name of the actor, which also names its logger and its fenced client. */
  readonly name: string;
  /** source.component of its events: `deployment-controller`. */
  readonly component: string;
  /** The identity that determines its permissions (see identityOf). Default: the component. */
  readonly account?: string;
};

/**
 * The body of a controller: resolves when its signal has fired and all its work has ended; throws
 * to be restarted.
 */
export type RunController = (context: ControllerContext) => Promise<void>;

/** A controller as it is registered: `behaviour(scope)` runs under `name` while this node leads. */
export type Controller = {
  readonly name: string;
  // Senders know a controller's message type from its protocol.
  readonly behaviour: (scope: LeadershipScope) => Behaviour<never, unknown>;
};

type Ended = { readonly kind: 'ended' };

/**
 * The fence that guards all controllers' writes: only the newest leadership term may write. A
 * leader claims the fence before its leadership scope opens.
 */
export const CLUSTER_FENCE = 'cluster-agents';

/** The rule of an account that records events. */
export const EVENTS = 'create,patch,update core,events.k8s.io events';

/** Declares a controller that receives no messages; it runs `run` in each term of leadership. */
export function controller(
  deps: ControllerDeps,
  options: ControllerOptions,
  run: RunController,
): Controller {
  return actorController<Ended, { readonly stop: () => void }>(options.name, (scope) => ({
    init(actor) {
      const { context, stop } = openContext(deps, options, scope, actor);
      actor.pipe(
        () => run(context).then(() => undefined, rethrowUnlessEnded(context.signal)),
        (): Ended => ({ kind: 'ended' }),
      );
      return { stop };
    },
    receive(state, _ended, actor) {
      actor.stop();
      return state;
    },
    dispose: (state) => state.stop(),
  }));
}

/** Declares a controller with messages of its own; its `init` calls `openContext`. */
export function actorController<M, S>(
  name: string,
  behaviour: (scope: LeadershipScope) => Behaviour<M, S>,
): Controller {
  return { name, behaviour: behaviour as unknown as Controller['behaviour'] };
}

/** The context of a controller that is an actor with messages of its own. */
export function openContext<M>(
  deps: ControllerDeps,
  options: ControllerOptions,
  scope: LeadershipScope,
  actor: ActorContext<M>,
): { readonly context: ControllerContext; readonly stop: () => void } {
  const signal = AbortSignal.any([scope.signal, actor.signal]);
  const { user, groups } = identityOf(options.account ?? options.component);
  const fenced = deps.client.fenced(CLUSTER_FENCE, scope.term);
  const client = fenced.as(user, groups).named(`skein-${options.name}`);
  const logger = deps.logger.child({ agent: options.name, term: scope.term });
  const { clock } = deps;
  const events = createEventRecorder({ client, clock, logger, component: options.component });
  const context = {
    ...deps,
    client,
    logger,
    signal,
    term: scope.term,
    user: { name: user, groups },
    events,
  };
  return { context, stop: () => events.stop() };
}

/** An abort at the end of the scope is not a failure. */
function rethrowUnlessEnded(signal: AbortSignal): (error: unknown) => undefined {
  return (error) => {
    if (!signal.aborted) throw error;
    return undefined;
  };
}
