/**
 * The stand-in: the program that injects a fault of a node and renews its lease. The node's agent
 * cannot do that, because the fault may take Skein, its network or its disk away. Its argument is
 * the lease's directory. It runs until the watchdog ends it.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { bootMs, CONFIRMATION_MS, leaseOf } from '../../../../faults/lease.ts';
import { messageOf } from '../../../../lib/errors.ts';
import { saveCounters } from '../saved-counters.ts';
import { loadAction, readOrder } from './actions.ts';
import { type Answer, confirm } from './confirm.ts';

const CONFIRM_EVERY_MS = 2000;
const HOLD_EVERY_MS = 500;
const REPORT_POLL_MS = 50;
/**
 * Limits the wait for Skein's report. The report never shows up if the node reaches no API
 * directly, or if the cluster has no quorum.
 */
const REPORT_WAIT_MS = 3000;

const directory = process.argv[2] ?? '';
const lease = leaseOf(directory);
const order = readOrder(directory);

async function ask(): Promise<Answer> {
  const askedAtMs = bootMs();
  const answer = await confirm(order.inquiry);
  if (answer === 'withdrawn') lease.requestEnd('Requested');
  else if (answer !== 'none' || order.outlastsSilence) lease.renew(askedAtMs + CONFIRMATION_MS);
  return answer;
}

/**
 * Waits until Skein has reported the fault as injected. Once the fault begins, Skein may be unable
 * to.
 */
async function awaitReport(): Promise<void> {
  const untilMs = bootMs() + REPORT_WAIT_MS;
  while ((await ask()) !== 'reported' && bootMs() < untilMs) await delay(REPORT_POLL_MS);
}

async function keepLease(): Promise<void> {
  while (lease.remainingMs() > 0) {
    await delay(CONFIRM_EVERY_MS);
    await ask();
  }
}

async function holdFault(): Promise<void> {
  const [action] = await Promise.all([loadAction(order.action), awaitReport()]);
  if (lease.remainingMs() === 0) return;
  const hold = await action.strike(order.plan, lease);
  while (lease.remainingMs() > 0) {
    saveCounters(lease, await hold());
    if (order.isMomentary) lease.requestEnd('DurationOver');
    await delay(HOLD_EVERY_MS);
  }
}

try {
  await Promise.all([keepLease(), holdFault()]);
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exit(1);
}
