/**
 * Compares two servers' answers to a generated sequence. Such requests often have several faults,
 * which the servers report in other orders and numbers, so refusals are compared by their code and
 * fields. The recorded tables compare the messages of single faults word for word.
 */

import { parseJson } from '../../../../src/lib/exact-json.ts';
import { asFaultOfClient, type Difference, differencesOf, isRefusal } from '../differences.ts';
import type { Step } from '../scenarios.ts';

export type Finding = Difference & { readonly index: number; readonly step: Step };

type Answer = {
  warning?: string | undefined;
  readonly body: {
    readonly metadata?: { managedFields?: readonly string[] | undefined };
    readonly details?: { readonly causes?: readonly { readonly field?: string }[] };
  };
};

/**
 * The differences, each once. Those after a write that only one server has stored are left out,
 * since the servers then hold different objects.
 */
export function findingsOf(
  steps: readonly Step[],
  theirs: readonly string[],
  ours: readonly string[],
): readonly Finding[] {
  const findings: Finding[] = [];
  const seen = new Set<string>();
  for (const [index, step] of steps.entries()) {
    const [their, our] = [asFaultOfClient(theirs[index] ?? ''), ours[index] ?? ''];
    if (isSameRefusal(their, our)) continue;
    for (const difference of differencesOf(comparable(their, step), comparable(our, step))) {
      // A difference that was stored shows in every later answer.
      const text = JSON.stringify(difference);
      if (!seen.has(text)) findings.push({ ...difference, index, step });
      seen.add(text);
    }
    if (isRefusal(their) !== isRefusal(our) && !step.path.includes('dryRun')) break;
  }
  return findings;
}

const answerIn = (line: string): Answer => parseJson(line.slice(4)) as Answer;

/** True if both have the same code, and name a field in common or none at all. */
function isSameRefusal(theirs: string, ours: string): boolean {
  if (!isRefusal(theirs) || theirs.slice(0, 3) !== ours.slice(0, 3)) return false;
  const fieldsIn = (line: string) =>
    new Set(answerIn(line).body.details?.causes?.map(({ field }) => field));
  const [their, our] = [fieldsIn(theirs), fieldsIn(ours)];
  return their.size + our.size === 0 || [...their].some((field) => our.has(field));
}

/**
 * Sorts the warnings and drops their line numbers: for a duplicate key, Go names the line of its
 * value. Of managedFields only the entry that the step has applied stays, since the servers differ
 * in what other managers lose to a default (src/api/apply/README.md).
 */
function comparable(line: string, { method, path }: Step): string {
  if (isRefusal(line)) return line;
  const answer = answerIn(line);
  const warnings = answer.warning?.replaceAll(/line \d+: /g, '').split(/(?:^|, )299 - /);
  answer.warning = warnings && [...new Set(warnings)].sort().join('\n').trim();
  const { metadata } = answer.body;
  if (metadata !== undefined) {
    const manager = method === 'apply' ? /fieldManager=(\w+)/.exec(path)?.[1] : undefined;
    const subresource = SUBRESOURCE.exec(path)?.[1] ?? '';
    const own = new RegExp(`^${manager} Apply \\S+ ${subresource}:`);
    metadata.managedFields = metadata.managedFields?.filter((entry) => own.test(entry)) ?? [];
  }
  return `${line.slice(0, 4)}${JSON.stringify(answer)}`;
}

const SUBRESOURCE = /\/(status|scale|approval|resize|ephemeralcontainers)\?/;
