/** Fills Secrets of type service-account-token, and deletes expired bootstrap tokens. */

import { runReconciler } from '../../../src/client/reconciler.ts';
import type { Client, ReconcileResult } from '../../../src/client/types.ts';
import { unreachable } from '../../../src/lib/invariant.ts';
import type { Secret } from '../../common/kinds.ts';
import { deleteIfPresent } from '../../common/writes.ts';
import { type ClusterAuthority, followAuthority } from '../common/cluster-authority.ts';
import { type ControllerDeps, controller } from '../common/controller.ts';
import {
  ACCOUNT_TOKEN,
  accountOf,
  BOOTSTRAP_TOKEN,
  filled,
  isToken,
  nextStep,
} from './decide-token-secrets.ts';

export type TokenSecretsOptions = {
  readonly authority: ClusterAuthority;
};

const NAME = 'token-secrets';
/** Token Secrets by service account. */
const ACCOUNT_INDEX = 'token-secrets/account';
/** The index key under which all service account token Secrets are listed. */
const ANY_ACCOUNT = '*';
/**
 * These tokens are valid as long as their Secret; the format requires an expiry nevertheless: a
 * hundred years.
 */
const TOKEN_SECONDS = 100 * 365 * 86_400;
/** The longest delay between checks, because timers do not notice wall clock adjustments. */
const RECHECK_MS = 600_000;

/** Creates the token Secret controller. */
export function createTokenSecretsController(
  deps: ControllerDeps,
  { authority }: TokenSecretsOptions,
) {
  return controller(
    deps,
    { name: NAME, component: 'tokens-controller', account: 'system:kube-controller-manager' },
    (context) => {
      const { client, clock } = context;
      const secrets = client.informer('Secret');
      secrets.addIndex(ACCOUNT_INDEX, accountKeys, [ACCOUNT_TOKEN]);
      const reconciler = runReconciler({
        ...context,
        name: NAME,
        watches: [
          {
            kind: 'Secret',
            prefilter: [ACCOUNT_TOKEN, BOOTSTRAP_TOKEN],
            keys: (secret) => (isToken(secret) ? [keyOf(secret)] : []),
          },
          {
            kind: 'ServiceAccount',
            keys: ({ metadata }) =>
              secrets.byIndex(ACCOUNT_INDEX, `${metadata.namespace}/${metadata.name}`).map(keyOf),
          },
        ],
        reconcile: async (key) => {
          const [namespace = '', name = ''] = key.split('/');
          const secret = secrets.get({ namespace, name });
          if (secret === undefined || secret.metadata.deletionTimestamp !== undefined) {
            return { kind: 'done' };
          }
          return reconcile(client, secret, {
            caCertificate: authority.bundle(),
            nowMs: clock.nowMs(),
          });
        },
      });
      return followAuthority(authority, reconciler.stopped, () => {
        for (const secret of secrets.byIndex(ACCOUNT_INDEX, ANY_ACCOUNT))
          reconciler.add(keyOf(secret));
      });
    },
  );
}

function accountKeys(secret: Secret): readonly string[] {
  const account = accountOf(secret);
  return account === '' ? [] : [`${secret.metadata.namespace}/${account}`, ANY_ACCOUNT];
}

const keyOf = ({ metadata }: Secret): string => `${metadata.namespace ?? ''}/${metadata.name}`;

async function reconcile(
  client: Client,
  secret: Secret,
  { caCertificate, nowMs }: { readonly caCertificate: string; readonly nowMs: number },
): Promise<ReconcileResult> {
  const { namespace, name, uid: secretUid = '' } = secret.metadata;
  const account = { namespace, name: accountOf(secret) };
  const step = nextStep(secret, client.informer('ServiceAccount').get(account), {
    nowMs,
    authority: caCertificate,
  });
  switch (step.kind) {
    case 'leave':
      return { kind: 'done' };
    case 'look-again':
      return { kind: 'again', afterMs: Math.min(step.atMs - nowMs, RECHECK_MS) };
    case 'delete':
      await deleteIfPresent(client, 'Secret', secret);
      return { kind: 'done' };
    case 'fill': {
      const request = { audiences: [], expirationSeconds: TOKEN_SECONDS };
      const secretOfToken = { name, uid: secretUid };
      const { token } = await client.requestToken(account, { ...request, secret: secretOfToken });
      await client.update(
        'Secret',
        filled(secret, { uid: step.uid, token, authority: caCertificate }),
      );
      return { kind: 'done' };
    }
    default:
      return unreachable(step);
  }
}
