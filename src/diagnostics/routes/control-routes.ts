/** The routes of `skein why`, `skein what-if`, the paths and the overview on the control socket. */

import type { ControlRoutes } from '../../control/server.ts';
import { SkeinError } from '../../lib/errors.ts';
import { EVERYTHING, wholeOverview } from '../outages.ts';
import type { Answers } from '../types.ts';
import { describeRef } from './access.ts';

/** The command gives up a little later. */
const FORECAST_DEADLINE_MS = 60_000;

/** The routes call `answers` for each request. Whoever can open the socket is an administrator. */
export function controlRoutes(answers: () => Promise<Answers>): ControlRoutes {
  return {
    'POST /why/connection': async (question) =>
      (await answers()).explainConnection(question, EVERYTHING),
    'POST /why/object': async (question) => {
      const object = (await answers()).resolve(question);
      const explanation = await (await answers()).explainWithDeadPod(object, EVERYTHING);
      if (explanation !== undefined) return explanation;
      throw new SkeinError('config-invalid', `there is no ${describeRef(object)}`);
    },
    'POST /paths': async ({ node }) =>
      (await answers()).paths(typeof node === 'string' ? node : undefined),
    'POST /what-if': async ({ node }) =>
      (await answers()).whatIf(
        typeof node === 'string' ? node : undefined,
        EVERYTHING,
        AbortSignal.timeout(FORECAST_DEADLINE_MS),
      ),
    'GET /why/leader': async () => (await answers()).explainLeader(),
    'GET /overview': async () => wholeOverview(await answers()),
  };
}
