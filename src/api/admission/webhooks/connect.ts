/**
 * Admission of connect requests (exec, attach, port-forward, proxy): nothing is written, but
 * webhooks may deny them.
 */

import type { ApiRequest } from '../../objects/context.ts';
import { requiredName } from '../../objects/keys.ts';
import type { Connection } from '../../types.ts';
import { ask, webhooksOf } from './ask.ts';

/** Resolves if the connection is admitted; rejects with ApiError if a webhook denies it. */
export async function admitConnection(
  { verbs, context, target }: ApiRequest,
  connection: Connection,
): Promise<void> {
  const hooks = ['mutatingwebhookconfigurations', 'validatingwebhookconfigurations'].flatMap(
    (plural) => webhooksOf(verbs, plural),
  );
  if (hooks.length === 0) return;
  const name = requiredName(target);
  const { namespace = '' } = target;
  const subject = { context, target, operation: 'CONNECT', name, namespace, connection } as const;
  for (const hook of hooks) await ask(verbs, hook, subject);
}
