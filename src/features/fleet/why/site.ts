/** Explains a Site at its hub. For the fleet's other kinds, the condition Healthy is enough. */

import type { Evidence } from '../../../contracts/diagnostics.ts';
import { shell } from '../../../diagnostics/why/common/commands.ts';
import type { Explainer } from '../../../diagnostics/why/common/explainer.ts';
import { countOf } from '../../../diagnostics/why/common/refs.ts';
import { healthExplainer } from '../../../diagnostics/why/own-kinds.ts';
import { findCondition } from '../../../resources/common/conditions.ts';
import { PROBLEMS_REPORTED } from '../kinds/names.ts';
import type { Site } from '../kinds/site.ts';
import { factsOf } from '../kinds/site-facts.ts';

/**
 * A site's reports are shown only as evidence, never as remedies. The site may have been stolen,
 * and its commands are not meant for the hub.
 */
export const siteExplainer: Explainer<Site> = {
  mayHaveProblem: healthExplainer.mayHaveProblem,
  *explain(site, world) {
    const own = yield* healthExplainer.explain(site, world);
    const evidence = [...own.evidence, ...reportsOf(site)];
    if (own.severity === 'ok') return { ...own, evidence };
    const details = {
      text: 'Read what it has reported',
      command: shell('skein', 'fleet', 'status', site.metadata.name),
    };
    return {
      ...own,
      evidence,
      remedies: own.reason === PROBLEMS_REPORTED ? [details] : [...own.remedies, details],
      alike: {
        since: findCondition(site, 'Healthy')?.lastTransitionTime ?? '',
        describe: (count) => ({
          cause: `The fleet has ${countOf(count, 'more unhealthy site')} with the reason ${own.reason}`,
          remedies: [{ text: 'List them', command: 'skein fleet status --unhealthy' }],
        }),
      },
    };
  },
};

function reportsOf(site: Site): Evidence[] {
  const { summary, bundles = [] } = site.status ?? {};
  const says = factsOf(site).isConnected ? 'it reports' : 'before it went offline it reported';
  return [
    ...(summary
      ? [`${summary.nodes} nodes ready, and ${countOf(summary.problemCount, 'problem')}`]
      : []),
    ...(summary?.problems ?? []).map(({ cause }) => cause),
    ...bundles
      .filter(({ state }) => state !== 'Ready')
      .map(({ name, state, message }) => `Bundle ${name} is ${state}: ${message}`),
  ].map((text) => ({ text: `${says}: ${text}` }));
}
