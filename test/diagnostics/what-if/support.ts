/** Asks for forecasts on a replica of the test, with voters that the test dictates. */

import type { Forecast } from '../../../src/contracts/what-if.ts';
import {
  type ForecastQuestion,
  type ForecastSources,
  forecast,
} from '../../../src/diagnostics/what-if/forecast.ts';
import { systemClock } from '../../../src/lib/clock.ts';

export type Asking = Partial<
  ForecastQuestion & Pick<ForecastSources, 'replacement' | 'imageOffers' | 'linkOf'>
> & {
  /** Those of the voters a, b and c that are away. Default: none. */
  readonly away?: readonly string[];
};

const EVERYWHERE = [...'abcde'].map((node) => ({ node, isHandmade: false }));

export function askForecast(client: ForecastSources['client'], asking: Asking): Promise<Forecast> {
  const members = ['a', 'b', 'c'].map((node) => ({
    node,
    role: 'voter',
    connected: !asking.away?.includes(node),
  }));
  return forecast(
    {
      client,
      clock: systemClock,
      replacement: asking.replacement ?? { defaultTolerationSeconds: 300, standIns: true },
      status: () => ({ peer: 'a', role: 'leader', members }) as never,
      linkOf: asking.linkOf ?? (() => ({ isMetered: false })),
      imageOffers: asking.imageOffers ?? (async () => EVERYWHERE),
    },
    { mayRead: () => true, signal: new AbortController().signal, ...asking },
  );
}
