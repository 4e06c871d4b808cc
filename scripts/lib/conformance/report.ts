/** Reads the JSON report of a run of Ginkgo. Pure. */

import type { Group } from './selection.ts';

export type SpecResult = {
  readonly name: string;
  /** Such as `sig-apps`. */
  readonly sig: string;
  readonly group: Group;
  /**
   * `skipped`: a spec outside the conformance set found that the cluster lacks what it tests, such
   * as a cloud provider. Every cluster must pass the conformance specs, so a conformance spec that
   * skips itself counts as failed.
   */
  readonly outcome: 'passed' | 'failed' | 'skipped';
  /** The first line of the reason for a failure or a skip. */
  readonly reason: string;
};

export type SuiteReport = {
  /** The specs that were started. */
  readonly results: readonly SpecResult[];
  /** Failures outside the specs, such as in the suite's setup, or an interruption. */
  readonly problems: readonly string[];
};

/** Go writes an empty list as null. */
type GinkgoSpec = {
  readonly ContainerHierarchyTexts: readonly string[] | null;
  readonly ContainerHierarchyLabels: readonly (readonly string[] | null)[] | null;
  readonly LeafNodeType: string;
  readonly LeafNodeText: string;
  readonly LeafNodeLabels: readonly string[] | null;
  readonly State: string;
  readonly Failure?: { readonly Message: string; readonly ForwardedPanic?: string };
};

type GinkgoSuite = {
  readonly SpecReports: readonly GinkgoSpec[] | null;
  readonly SpecialSuiteFailureReasons: readonly string[] | null;
};

export function parseReport(text: string): SuiteReport {
  const suites = JSON.parse(text) as readonly GinkgoSuite[];
  const nodes = suites.flatMap((suite) => suite.SpecReports ?? []).filter(wasStarted);
  const failedHooks = nodes.filter((node) => !isSpec(node) && outcomeOf(node) === 'failed');
  const specs = nodes.filter(isSpec);
  const ownerless = failedHooks.filter((hook) => !specs.some((spec) => isCheckOf(spec, hook)));
  return {
    results: specs.map((spec) => {
      const check = failedHooks.find((hook) => isCheckOf(spec, hook));
      return check
        ? { ...resultOf(spec), outcome: 'failed', reason: reasonOf(check) }
        : resultOf(spec);
    }),
    problems: [
      ...suites.flatMap((suite) => suite.SpecialSuiteFailureReasons ?? []),
      ...ownerless.map((hook) => `${hook.LeafNodeType}: ${reasonOf(hook)}`),
    ],
  };
}

const isSpec = ({ LeafNodeType }: GinkgoSpec): boolean => LeafNodeType === 'It';

/**
 * Some specs are empty, and only turn on a check that runs after the suite. Such a check has the
 * name of its spec's group.
 */
function isCheckOf(spec: GinkgoSpec, hook: GinkgoSpec): boolean {
  const group = spec.ContainerHierarchyTexts?.join(' ')
    .trim()
    .replace(/^\[sig-[\w-]+\] /, '');
  return hook.LeafNodeType === 'ReportAfterSuite' && hook.LeafNodeText === group;
}

/**
 * Ginkgo also reports a spec as skipped if a filter left it out, or if the run ended before its
 * turn. Only a spec that skipped itself has a message.
 */
const wasStarted = ({ State, Failure }: GinkgoSpec): boolean =>
  State !== 'pending' && (State !== 'skipped' || Failure !== undefined);

const outcomeOf = ({ State }: GinkgoSpec): SpecResult['outcome'] =>
  State === 'passed' || State === 'skipped' ? State : 'failed';

function reasonOf({ Failure }: GinkgoSpec): string {
  const message = Failure?.ForwardedPanic ?? Failure?.Message ?? '';
  return message.trim().split('\n')[0] ?? '';
}

function resultOf(spec: GinkgoSpec): SpecResult {
  const texts = [...(spec.ContainerHierarchyTexts ?? []), spec.LeafNodeText];
  const labels = [...(spec.ContainerHierarchyLabels ?? []), spec.LeafNodeLabels].flatMap(
    (some) => some ?? [],
  );
  const isConformance = labels.includes('Conformance');
  return {
    name: texts.filter((part) => part !== '').join(' '),
    sig: labels.find((label) => label.startsWith('sig-')) ?? 'no SIG',
    group: isConformance ? 'conformance' : 'further',
    outcome: isConformance && spec.State === 'skipped' ? 'failed' : outcomeOf(spec),
    reason: reasonOf(spec),
  };
}
