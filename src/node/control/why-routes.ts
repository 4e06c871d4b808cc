/** The routes of `skein why`, whose modules are loaded at the first question. */

import { describeRef } from '../../api/insight/access.ts';
import type { Insight, ReadAccess } from '../../api/insight/types.ts';
import type { ControlRoutes } from '../../control/server.ts';
import { SkeinError } from '../../lib/errors.ts';

export type WhyComponents = { readonly insight: () => Promise<Insight> };

/** Whoever can open the control socket is an administrator. */
const EVERYTHING: ReadAccess = { mayRead: () => true, mayReadLog: () => true, mayList: () => true };
const OVERVIEW_DEADLINE_MS = 60_000;

/** Returns the routes. */
export function whyRoutes({ insight }: WhyComponents): ControlRoutes {
  return {
    'POST /why/connection': async (question) =>
      (await insight()).explainConnection(question, EVERYTHING),
    'POST /why/object': async (question) => {
      const object = (await insight()).resolve(question);
      const explanation = await (await insight()).explain(object, EVERYTHING);
      if (explanation !== undefined) return explanation;
      throw new SkeinError('config-invalid', `there is no ${describeRef(object)}`);
    },
    'GET /why/leader': async () => (await insight()).explainLeader(),
    'GET /overview': async () => {
      const signal = AbortSignal.timeout(OVERVIEW_DEADLINE_MS);
      for await (const line of (await insight()).overviews(EVERYTHING, signal)) {
        return JSON.parse(line.toString());
      }
      throw new SkeinError('deadline-exceeded', 'the overview took too long; try again');
    },
  };
}
