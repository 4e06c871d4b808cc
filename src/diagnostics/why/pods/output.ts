/** Reads and formats the last output of a container that has ended. */

import type { Evidence } from '../../../contracts/diagnostics.ts';
import type { ContainerStateTerminated } from '../../../resources/generated/kinds.ts';
import { type ContainerCase, excerpt } from './pod-case.ts';

const LINES_SHOWN_MAX = 10;
const PREFIX = 'output: ';
/** Colours and cursor movements of a terminal. */
const ESCAPE_SEQUENCE = /\p{Cc}\[[\d;]*[A-Za-z]/gu;
/**
 * Matches a line that reports a fault. Indented lines are skipped: they are the frames of a stack
 * trace, which follow the line that names the fault.
 */
const COMPLAINT = /^(?!\s).*(error|fatal|panic|exception|emerg|fail|cannot|denied|refused)/i;

/** The run's termination message, or else its last output if the user may read that; or ''. */
export function outputOf(of: ContainerCase, exit: ContainerStateTerminated): string {
  const { world, pod, spec, status } = of;
  if (exit.message || !exit.containerID || exit.exitCode === 0) return exit.message ?? '';
  const isPrevious = status.state?.terminated === undefined;
  const run = { pod, container: spec.name, containerId: exit.containerID, isPrevious };
  return world.outputOf(run) ?? '';
}

/** The last line that reports a fault, or else the last line. Empty if there is no output. */
export function tellingLine(output: string): string {
  const lines = linesOf(output);
  return excerpt(lines.findLast((line) => COMPLAINT.test(line)) ?? lines.at(-1));
}

/** The last lines, the oldest first. */
export function outputEvidence(output: string): Evidence[] {
  const lines = linesOf(output).slice(-LINES_SHOWN_MAX);
  return lines.map((line) => ({ text: `${PREFIX}${line}` }));
}

/** True if some of the evidence is that of `outputEvidence`. */
export function hasOutput(evidence: readonly Evidence[]): boolean {
  return evidence.some(({ text }) => text.startsWith(PREFIX));
}

/** The lines that say something, without colours. */
export function linesOf(output: string): string[] {
  const lines = output.replace(ESCAPE_SEQUENCE, '').split('\n');
  return lines.filter((line) => line.trim() !== '');
}
