/** Compares a run of Kubernetes' suite with the known differences, and formats the result. Pure. */

import { tableOf } from '../markdown-table.ts';
import type { KnownDifference } from './known.ts';
import type { SpecResult, SuiteReport } from './report.ts';
import { GROUPS } from './selection.ts';

export type Verdict = {
  /** Whether every chosen spec ran, and exactly the known differences failed. */
  readonly isAsKnown: boolean;
  readonly text: string;
};

/** `chosen` has the names of the specs that the run should have started. */
export function verdictOf(
  chosen: readonly string[],
  { results, problems }: SuiteReport,
  known: readonly KnownDifference[],
): Verdict {
  const isKnown = ({ name }: SpecResult): boolean => known.some(({ specs }) => specs.test(name));
  const passed = results.filter(({ outcome }) => outcome === 'passed');
  const failed = results.filter(({ outcome }) => outcome === 'failed');
  const surprises = [
    ...failed
      .filter((spec) => !isKnown(spec))
      .map(({ name, reason }) => `FAILED ${name}\n  ${reason}`),
    ...passed.filter(isKnown).map(({ name }) => `PASSED, but is a known difference: ${name}`),
    ...problems.map((problem) => `THE RUN FAILED: ${problem}`),
  ];
  const notRun = chosen.length - results.length;
  if (notRun > 0) surprises.push(`NOT RUN: ${notRun} of the ${chosen.length} chosen specs`);
  const expected = known.flatMap(({ specs, reason }) => {
    const count = failed.filter(({ name }) => specs.test(name)).length;
    return count === 0 ? [] : [`known (${count}): ${reason}`];
  });
  const total = `${passed.length} passed, ${failed.length} failed`;
  const parts = [countsBySig(results), expected.join('\n'), surprises.join('\n'), total];
  return {
    isAsKnown: surprises.length === 0,
    text: parts.filter((part) => part !== '').join('\n\n'),
  };
}

function countsBySig(results: readonly SpecResult[]): string {
  const bySig = Map.groupBy(results, ({ sig }) => sig);
  const rows = [...bySig.keys()].sort().map((sig) => [sig, ...countsOf(bySig.get(sig) ?? [])]);
  const head = ['SIG', 'Conformance', 'Further', 'Skipped themselves'];
  return tableOf(head, [...rows, ['all', ...countsOf(results)]]);
}

function countsOf(results: readonly SpecResult[]): string[] {
  const judged = results.filter(({ outcome }) => outcome !== 'skipped');
  const shares = GROUPS.map((group) => {
    const specs = judged.filter((spec) => spec.group === group);
    return `${specs.filter(({ outcome }) => outcome === 'passed').length} of ${specs.length}`;
  });
  return [...shares, String(results.length - judged.length)];
}
