/** The routes of `skein why`, the paths and the overview on the control socket. */

import type { ControlRoutes } from '../../control/server.ts';
import { SkeinError } from '../../lib/errors.ts';
import type { Answers, ReadAccess } from '../types.ts';
import { describeRef } from './access.ts';

/** Whoever can open the control socket is an administrator. */
const EVERYTHING: ReadAccess = { mayRead: () => true, mayReadLog: () => true, mayList: () => true };
const OVERVIEW_DEADLINE_MS = 60_000;

/** Returns the routes; they call `answers` for each request. */
export function controlRoutes(answers: () => Promise<Answers>): ControlRoutes {
  return {
    'POST /why/connection': async (question) =>
      (await answers()).explainConnection(question, EVERYTHING),
    'POST /why/object': async (question) => {
      const object = (await answers()).resolve(question);
      const explanation = await (await answers()).explain(object, EVERYTHING);
      if (explanation !== undefined) return explanation;
      throw new SkeinError('config-invalid', `there is no ${describeRef(object)}`);
    },
    'POST /paths': async ({ node }) =>
      (await answers()).paths(typeof node === 'string' ? node : undefined),
    'GET /why/leader': async () => (await answers()).explainLeader(),
    'GET /overview': async () => {
      const signal = AbortSignal.timeout(OVERVIEW_DEADLINE_MS);
      for await (const line of (await answers()).overviews(EVERYTHING, signal, {
        isSingle: true,
      })) {
        return JSON.parse(line.toString());
      }
      throw new SkeinError('deadline-exceeded', 'the overview took too long; try again');
    },
  };
}
