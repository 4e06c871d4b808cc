/**
 * A program that injects a pod-failure and starts a companion, and sends itself a signal before its
 * nth write to the lease or after its nth start of a program. Argument: `Dying` as JSON.
 */

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Socket } from 'node:net';
import { createLease } from '../../../src/faults/lease.ts';
import type { LocalTarget } from '../../../src/features/chaos/node/injector.ts';
import { podChaos } from '../../../src/features/chaos/node/injectors/pod-chaos.ts';
import { injectorContext } from '../../features/chaos/node/support/context.ts';

export type Dying = {
  readonly runDirectory: string;
  readonly target: LocalTarget;
  readonly step: number;
  readonly signal: 'SIGKILL' | 'SIGSTOP';
};

const { runDirectory, target, step, signal } = JSON.parse(process.argv[2] ?? '') as Dying;
const lease = await createLease({ id: 'held', note: {}, ttlMs: 60_000, runDirectory });
let steps = 0;

function count(owner: object, method: string): void {
  const original = Reflect.get(owner, method) as (...args: unknown[]) => unknown;
  Reflect.set(owner, method, function (this: unknown, ...args: unknown[]) {
    if (++steps === step) process.kill(process.pid, signal);
    return original.apply(this, args);
  });
}

count(fs, 'mkdirSync');
count(fs, 'writeFileSync');
// Closes the standard input of a program that has just started.
count(Socket.prototype, 'end');
syncBuiltinESMExports();

const spec = { fault: { action: 'pod-failure' } };
try {
  await podChaos.inject(injectorContext({ lease, spec, targets: [target] }));
  await lease.start({ name: 'companion', command: ['tail', '-F', runDirectory] });
  await podChaos.inject(injectorContext({ lease, spec, targets: [] }));
} catch (error) {
  if (lease.remainingMs() > 0) throw error;
}
