/** Waits for the first AlertReceiver, and only then loads the code that sends alerts. */

import {
  type Controller,
  type ControllerDeps,
  controller,
} from '../../../../agents/cluster/common/controller.ts';
import { untilAny } from '../../../../agents/common/until-any.ts';
import type { KindName } from '../../../client/types.ts';
import type { Answers } from '../../../diagnostics/types.ts';
import { messageOf } from '../../../lib/errors.ts';
import { ALERT_RECEIVERS } from '../kinds/alert-receiver.ts';

const ANY_RECEIVER = [{ kind: ALERT_RECEIVERS as KindName, holds: () => true }];

/** Creates the controller that sends the cluster's problems and the heartbeat. */
export function createAlertsController(
  deps: ControllerDeps,
  findings: Answers['findings'],
): Controller {
  return controller(deps, { name: 'alerts', component: 'alerts-controller' }, async (context) => {
    await untilAny(context.client, ANY_RECEIVER, context.signal);
    if (context.signal.aborted) return;
    const { reportProblems } = await import('./reconcile-receivers.ts');
    await reportProblems(context, findings);
  });
}

/** Has this replica report a lost quorum, which no controller can. Returns its stop function. */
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
