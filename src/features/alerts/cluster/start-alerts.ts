/** Waits for the first AlertReceiver, and only then loads the code that sends alerts. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../agents/cluster/common/controller.ts';
import { untilAny } from '../../../../agents/common/until-any.ts';
import { anyOf, onFirstUse } from '../../../extension/first-use.ts';
import type { Answers } from '../../../extension/host.ts';
import { messageOf } from '../../../lib/errors.ts';

const ANY_RECEIVER = anyOf('alertreceivers.skein.io');

/** Creates the controller that sends the cluster's problems and the heartbeat. */
export function createAlertsController(
  deps: ControllerDeps,
  findings: Answers['findings'],
): Controller {
  const run = onFirstUse(ANY_RECEIVER, async (context) =>
    (await import('./reconcile-receivers.ts')).reportProblems(context, findings),
  );
  return controller(deps, { name: 'alerts', component: 'alerts-controller' }, run);
}

/**
 * Reports a lost quorum directly from this replica, since no controller runs without a quorum.
 * Returns the function that stops it.
 */
export function startQuorumAlerts(
  deps: ControllerDeps,
  findings: Answers['quorumFindings'],
): () => void {
  const stop = new AbortController();
  const { signal } = stop;
  const run = async (): Promise<void> => {
    await untilAny(deps.client, ANY_RECEIVER, signal);
    if (signal.aborted) return;
    const { reportQuorum } = await import('./reconcile-receivers.ts');
    await reportQuorum({ ...deps, signal }, findings);
  };
  run().catch((error: unknown) =>
    deps.logger.error({ error: messageOf(error) }, 'this node cannot send alerts of a lost quorum'),
  );
  return () => stop.abort();
}
