/** `skein rotate`: replaces the cluster's CA, token key and cluster key. */

import { setTimeout as pause } from 'node:timers/promises';
import { type Command, InvalidArgumentError, Option } from 'commander';
import { callControl, controlSocketPath, readControl } from '../control/client.ts';
import type { NodeStatusReport, RotationStatus } from '../control/types.ts';
import { SkeinError } from '../lib/errors.ts';
import { localCommand, seconds } from './arguments.ts';
import { describeRotation } from './describe.ts';
import { say, sayAside } from './output.ts';

type Flags = {
  readonly dataDir: string;
  readonly grace: number;
  readonly finish?: true;
  readonly revoke?: true;
  readonly wait: boolean;
  readonly timeout: number;
};

const GRACE_SECONDS = 86_400;
const GRACE_SECONDS_MAX = 365 * 86_400;
const TIMEOUT_SECONDS = 120;
/** The change waits for a quorum. */
const DEADLINE_MS = 30_000;
const LOOK_MS = 500;

const ADVICE = `
Nodes, pods and the kubeconfigs that skein wrote on the nodes get new credentials by themselves. Replace the others:
  - copies of kubeconfigs: skein kubeconfig
  - certificates from CertificateSigningRequests, and service account tokens used outside the cluster
  - join tokens, which are all revoked: skein token create
  - the key of a hub, or of a site of a hub: skein fleet rotate
  - your copy of the cluster key (skein secrets key); and make a new backup`;

export function addRotateCommand(program: Command): void {
  const about =
    "replace the cluster's CA, the key of service account tokens and the cluster key of Secrets, while the cluster runs";
  const grace = new Option('--grace <duration>', 'how long the old CA and token key stay trusted');
  const finish = new Option('--finish', 'end the grace period of the running rotation now');
  const revoke = new Option(
    '--revoke',
    'replace the keys without any grace, also during a rotation: for keys in the wrong hands',
  );
  localCommand(program, 'rotate', about)
    .addOption(grace.argParser(graceSeconds).default(GRACE_SECONDS, '24h'))
    .addOption(finish.conflicts(['grace', 'revoke']))
    .addOption(revoke.conflicts('grace'))
    .option('--no-wait', 'return as soon as the change is committed')
    .option(
      '--timeout <duration>',
      'how long to wait for the nodes, in seconds or as 10m; they continue after a timeout',
      seconds,
      TIMEOUT_SECONDS,
    )
    .action(rotate);
}

function graceSeconds(text: string): number {
  const grace = seconds(text);
  if (grace <= GRACE_SECONDS_MAX) return grace;
  throw new InvalidArgumentError('Expected a duration of at most 365d.');
}

async function rotate(flags: Flags): Promise<void> {
  const action = flags.revoke ? 'revoke' : flags.finish ? 'finish' : 'start';
  const first = await callControl<RotationStatus>(controlSocketPath(flags.dataDir), {
    method: 'POST',
    path: '/rotation',
    body: { action, graceSeconds: flags.grace },
    deadlineMs: DEADLINE_MS,
  });
  const status = flags.wait ? await settled(first, flags) : first;
  say(describeRotation(status));
  if (action !== 'finish') say(ADVICE);
  if (!flags.wait || isSettled(status, flags)) return;
  throw new SkeinError(
    'deadline-exceeded',
    'not every node has confirmed the new keys; the rotation goes on by itself, and a node that is down follows when it returns: skein status',
  );
}

/** True if all nodes have confirmed the new keys, so that at most the grace period remains. */
function isSettled({ phase, pending }: RotationStatus, { grace }: Flags): boolean {
  return pending.length === 0 && (phase === 'drop' || (phase === 'reissue' && grace > 0));
}

/** Waits for the nodes, or for the timeout, and prints the progress. */
async function settled(first: RotationStatus, flags: Flags): Promise<RotationStatus> {
  const endMs = performance.now() + flags.timeout * 1000;
  let status = first;
  let told = '';
  while (!isSettled(status, flags) && performance.now() < endMs) {
    const line = describeRotation(status);
    if (line !== told) sayAside(line);
    told = line;
    await pause(LOOK_MS);
    const report = await readControl<NodeStatusReport>(flags.dataDir, '/status');
    status = report.rotation ?? status;
  }
  return status;
}
