/** A process of hollow workers. Its argument is the path of its control socket. It runs until it is killed. */

import { serveControl } from '../../control/server.ts';
import { systemClock } from '../../lib/clock.ts';
import { messageOf, SkeinError } from '../../lib/errors.ts';
import { raiseProcessPriority, raiseSession } from '../../lib/linux/thread-priority.ts';
import { createLogger } from '../../lib/logger.ts';
import { Registry } from '../../lib/metrics.ts';
import { entropyRandom } from '../../lib/random.ts';
import { HollowWorker } from './hollow-worker.ts';
import type { HollowSpec, StartRequest, StopRequest } from './protocol.ts';

/** Stays below the 16 connections that a replica accepts from non-members at a time. */
const JOINS_AT_ONCE = 8;

const log = createLogger('warn');
// Raise the priority as a real node does. A node whose answers have to wait for a processor may be
// considered dead.
await raiseProcessPriority();
await raiseSession();
const components = {
  clock: systemClock,
  random: entropyRandom(),
  log,
  metrics: new Registry(),
  keys: new Map(),
};
const workers = new Map<string, HollowWorker>();
let lastRequest: Promise<unknown> = Promise.resolve();

function workerOf(spec: HollowSpec): HollowWorker {
  const known = workers.get(spec.name);
  const worker = known && !known.isRemoved ? known : new HollowWorker(components, spec);
  workers.set(spec.name, worker);
  return worker;
}

/**
 * Starts the workers. Those that have already joined all start at the same time, as after a power
 * cut. The others join `JOINS_AT_ONCE` at a time.
 */
async function start({ workers: specs, token }: StartRequest): Promise<void> {
  const startOne = (spec: HollowSpec) =>
    workerOf(spec)
      .start(token)
      .catch((cause: unknown) => {
        const text = `${spec.name} did not start: ${messageOf(cause)}`;
        throw new SkeinError('command-failed', text, { cause });
      });
  const joined = specs.filter((spec) => workerOf(spec).hasJoined);
  const others = specs.filter((spec) => !joined.includes(spec)).values();
  const joinInTurn = async () => {
    for (const spec of others) await startOne(spec);
  };
  const outcomes = await Promise.allSettled([
    ...joined.map(startOne),
    ...Array.from({ length: JOINS_AT_ONCE }, joinInTurn),
  ]);
  const failed = outcomes.find((outcome) => outcome.status === 'rejected');
  if (failed !== undefined) throw failed.reason;
}

async function stop({ names }: StopRequest): Promise<void> {
  await Promise.all(names.map((name) => workers.get(name)?.stop()));
}

/**
 * Runs requests one after another, since the request of an interrupted lab command may still be
 * running when the next arrives.
 */
function inTurn(work: () => Promise<void>): Promise<object> {
  const done = lastRequest.then(work);
  lastRequest = done.catch(() => {});
  return done.then(() => ({}));
}

await serveControl(
  process.argv[2] ?? '',
  {
    'GET /status': () => ({}),
    'POST /start': (body) => inTurn(() => start(body as StartRequest)),
    'POST /stop': (body) => inTurn(() => stop(body as StopRequest)),
  },
  log,
);
