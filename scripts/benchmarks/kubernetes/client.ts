/**
 * The load client of compare.ts. It is a separate process, so that it can run in the network
 * namespace of the host on whose loopback the servers listen, and its CPU time does not count as
 * theirs. It warms up its own code before anything is measured.
 */

import { startBareServer } from '../api/bare-server.ts';
import { REQUESTS, WAYS, type Way } from '../api/throughput.ts';
import { type LoadResult, runLoad } from '../common/http-load.ts';
import type { LoadTarget } from '../common/load-request.ts';

export type Job = {
  readonly target: LoadTarget;
  readonly way: Way;
  readonly verb: Verb | 'ready';
  /** The ConfigMaps are `<name>-0`, `<name>-1`, ... */
  readonly name: string;
  readonly count: number;
};

export type Verb = 'create' | 'get' | 'update' | 'patch';

/** The order of an object's life. */
export const VERBS: readonly Verb[] = ['create', 'get', 'update', 'patch'];

/** The client sends an empty reply when it is ready for jobs, and then one reply for each job. */
export type Reply = { readonly result?: LoadResult; readonly error?: string };

const WARM_UP_REQUESTS = 3000;

async function run({ target, way, verb, name, count }: Job): Promise<LoadResult> {
  const result = await runLoad(target, { ...way, count }, (index) =>
    verb === 'ready' ? { method: 'GET', path: '/readyz' } : REQUESTS[verb](`${name}-${index}`),
  );
  if (Object.keys(result.refused).length === 0) return result;
  throw new Error(`${verb}: refused ${JSON.stringify(result.refused)}`);
}

async function serve(send: (reply: Reply) => void): Promise<void> {
  const { target, end } = await startBareServer();
  for (const verb of VERBS) {
    for (const way of WAYS) await run({ target, way, verb, name: 'warm', count: WARM_UP_REQUESTS });
  }
  await end();
  process.on('message', (job: Job) => {
    run(job).then(
      (result) => send({ result }),
      (error: unknown) => send({ error: String(error) }),
    );
  });
  process.once('disconnect', () => process.exit());
  send({});
}

if (process.send !== undefined) await serve((reply) => process.send?.(reply));
