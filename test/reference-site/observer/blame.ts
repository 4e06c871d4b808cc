/** Whether Skein names the broken machine, and no healthy one. Pure. */

/** A problem of `skein why -o json`. */
export type Problem = {
  readonly subject: { readonly kind: string; readonly name: string };
  readonly reason: string;
  readonly cause: string;
  readonly remedies: readonly { readonly command?: string }[];
};

/** What the commands say on one replica. */
export type View = {
  readonly host: string;
  /** The lines of `skein status --check` that warn or fail; none if the command succeeds. */
  readonly faults: readonly string[];
  readonly problems: readonly Problem[];
};

export type Suspects = {
  /** The broken machine. */
  readonly culprit: string;
  readonly healthy: readonly string[];
  /** True if the culprit can do all its work despite the fault, so that no command must name it. */
  readonly isHarmless: boolean;
};

export type Node = {
  readonly metadata: { readonly name: string };
  readonly status: { readonly conditions: readonly Condition[] };
};

type Condition = { type: string; status: string; lastTransitionTime?: string; message?: string };

/** A statement of a command, and the machine that it is about unless its text names the culprit. */
type Statement = { readonly text: string; readonly about: string | undefined };

const SUMMARY = /^WARN\s+cluster: /;

/**
 * Describes each command that does not name the culprit, and each statement that blames a healthy
 * machine. "node1 cannot reach node2" counts against the culprit, whichever of the two that is.
 */
export function misjudgementsIn(view: View, suspects: Suspects): string[] {
  const { culprit, healthy, isHarmless } = suspects;
  return Object.entries(statementsIn(view, healthy)).flatMap(([command, statements]) => {
    const others = statements.filter(({ text }) => !names(text, culprit));
    const said = statements.map(({ text }) => text).join('; ') || 'silence';
    return [
      ...(isHarmless || others.length < statements.length
        ? []
        : [`does not name ${culprit}: ${said}`]),
      ...others
        .filter(({ about = '' }) => healthy.includes(about))
        .map(({ text, about }) => `blames the healthy ${about}: ${text}`),
    ].map((finding) => `${command} on ${view.host} ${finding}`);
  });
}

/** Returns the statements that still name a machine whose fault has ended. */
export function mentionsIn(view: View, machine: string): string[] {
  return Object.entries(statementsIn(view, [])).flatMap(([command, statements]) =>
    statements
      .filter(({ text }) => names(text, machine))
      .map(({ text }) => `${command} on ${view.host} still says: ${text}`),
  );
}

/**
 * Describes each of the conditions `types` that has changed on a node. The time of the last change
 * also reveals a condition that came and went between the two lists.
 */
export function changedConditions(
  [before, after]: readonly [readonly Node[], readonly Node[]],
  types: readonly string[],
): string[] {
  const find = (node: Node | undefined, type: string) =>
    node?.status.conditions.find((condition) => condition.type === type);
  return before.flatMap((then) => {
    const { name } = then.metadata;
    const now = after.find(({ metadata }) => metadata.name === name);
    return types.flatMap((type) => {
      const [was, is] = [find(then, type), find(now, type)];
      if (was?.status === is?.status && was?.lastTransitionTime === is?.lastTransitionTime)
        return [];
      return `${type} of ${name} became ${is?.status} at ${is?.lastTransitionTime}: ${is?.message}`;
    });
  });
}

function statementsIn({ host, faults, problems }: View, machines: readonly string[]) {
  const ofCheck = (line: string): Statement[] => {
    // Every line but the summary is a check of the host itself.
    if (!SUMMARY.test(line)) return [{ text: line, about: host }];
    return line
      .replace(SUMMARY, '')
      .split('; ')
      .map((text) => ({ text, about: machines.find((machine) => names(text, machine)) }));
  };
  const ofProblem = ({ subject: { kind, name }, reason, cause }: Problem): Statement => ({
    text: `${kind} ${name}: ${reason}: ${cause}`,
    about: kind === 'Node' ? name : undefined,
  });
  return { 'skein status --check': faults.flatMap(ofCheck), 'skein why': problems.map(ofProblem) };
}

const names = (text: string, machine: string): boolean => new RegExp(`\\b${machine}\\b`).test(text);
