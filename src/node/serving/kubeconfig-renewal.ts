/**
 * Renews the contexts that `skein up` and `skein kubeconfig` wrote into users' kubeconfig files.
 */

import { fileURLToPath } from 'node:url';
import { readWrittenContexts } from '../../host/kubeconfig/written-contexts.ts';
import type { Clock } from '../../lib/clock.ts';
import { messageOf } from '../../lib/errors.ts';
import { runCommand } from '../../lib/linux/command.ts';
import type { Logger } from '../../lib/logger.ts';
import { isClockSet } from '../../lib/unset-clock.ts';
import { isRenewalDue } from './certificate-renewal.ts';

export type KubeconfigRenewal = {
  readonly clock: Clock;
  readonly log: Logger;
  readonly signal: AbortSignal;
  /** Makes a kubeconfig with a new certificate. */
  readonly issue: () => Promise<string>;
  /**
   * As PEM: `bundle` has the trusted CA certificates, and `links` the cross certificates with which
   * former CAs signed later ones.
   */
  readonly authority: { readonly bundle: string; readonly links: readonly string[] };
};

/** The renewal runs in a separate process, because it switches to each user's uid. */
const PROGRAM = fileURLToPath(new URL('../../host/kubeconfig/renew-main.ts', import.meta.url));
const DEADLINE_MS = 180_000;

/** Runs PROGRAM, but only if a context is due for renewal. Never rejects: failures are logged. */
export async function maybeRenewKubeconfigs(
  { clock, log, signal, issue, authority }: KubeconfigRenewal,
  dataDir: string,
): Promise<void> {
  const nowMs = clock.nowMs();
  const contexts = await readWrittenContexts(dataDir);
  const isOld = contexts.some(({ writtenAtMs = 0 }) => isRenewalDue(writtenAtMs, nowMs));
  const present = Buffer.from(authority.bundle).toString('base64');
  const hasOtherAuthority = contexts.some((context) => context.authority !== present);
  if (!hasOtherAuthority && !(isOld && isClockSet(nowMs))) return;
  const args = [PROGRAM, dataDir, ...authority.links];
  const run = (input: string) =>
    runCommand(process.execPath, args, { input, signal, deadlineMs: DEADLINE_MS });
  const error = await issue().then(run).catch(messageOf);
  if (error === '' || signal.aborted) return;
  log.warn({ error }, 'a kubeconfig was not renewed; its user can run `skein kubeconfig --merge`');
}
