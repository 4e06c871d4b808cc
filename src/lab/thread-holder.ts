/**
 * The program behind `skein lab stall`. Argument: a pid. It stops the main thread of that process
 * with ptrace, and leaves the other threads running. The kernel lets the thread go on when this
 * program ends.
 */

import { setTimeout as delay } from 'node:timers/promises';
import { attach, nextStop } from '../faults/ptrace.ts';

const POLL_MS = 100;

const pid = Number(process.argv[2]);
// A traced process that is killed stays a zombie until its tracer has collected its exit status.
if (attach(pid, false)) while (nextStop(pid)?.kind !== 'gone') await delay(POLL_MS);
