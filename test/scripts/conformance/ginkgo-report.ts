/** Builds reports in the JSON format of Ginkgo 2. */

export type Node = {
  readonly text: string;
  readonly state?: string;
  readonly message?: string;
  readonly labels?: readonly string[];
  readonly type?: string;
  readonly sig?: string;
};

export function ginkgoReport(nodes: readonly Node[], reasons: string[] | null = null): string {
  const reports = nodes.map(
    ({ text, state = 'passed', message, labels, type, sig = 'sig-apps' }) => ({
      ContainerHierarchyTexts: type === undefined ? [`[${sig}] Job`, ''] : null,
      ContainerHierarchyLabels: type === undefined ? [[sig], []] : null,
      LeafNodeType: type ?? 'It',
      LeafNodeText: text,
      LeafNodeLabels: labels ?? null,
      State: state,
      ...(message !== undefined && { Failure: { Message: message } }),
    }),
  );
  return JSON.stringify([{ SpecReports: reports, SpecialSuiteFailureReasons: reasons }]);
}
