/** The labels and annotations of alerts. Pure. */

import type { Remedy } from '../../../contracts/diagnostics.ts';
import type { Findings } from '../../../diagnostics/types.ts';
import { titleOf } from '../../../diagnostics/why/common/refs.ts';
import type { Alert, AlertReceiverSpec } from '../kinds/alert-receiver.ts';

export type AlertContent = Pick<Alert, 'labels' | 'annotations'>;

type Site = Pick<AlertReceiverSpec, 'site' | 'labels'>;

/** A full ledger must fit into one object. */
const TEXT_LENGTH_MAX = 1000;
const AFFECTED_MAX = 3;

/** The labels hold nothing that changes while the problem lasts, except its severity. */
export function alertOf(problem: Findings['problems'][number], site: Site): AlertContent {
  const { subject, part, reason: alertname, severity, cause, remedies, affectedCount } = problem;
  const affected = problem.affected.slice(0, AFFECTED_MAX).map(titleOf);
  if (affectedCount > affected.length) affected.push(`${affectedCount - affected.length} more`);
  const { kind, namespace, name } = subject ?? {};
  return {
    labels: withoutEmpty({ ...labelsOf(site), alertname, severity, kind, namespace, name, part }),
    annotations: withoutEmpty({
      summary: cause,
      remedy: textOf(remedies),
      affected: affected.join(', '),
    }),
  };
}

/** Stands for the problems of a severity for which the ledger has no room. */
export function overflowAlert(severity: string, count: number, site: Site): AlertContent {
  return {
    labels: withoutEmpty({ ...labelsOf(site), alertname: 'TooManyProblems', severity }),
    annotations: {
      summary: `Further problems of the severity ${severity} are not sent: ${count}`,
      remedy: 'List those that last: skein why',
    },
  };
}

/** Name and severity are those of kube-prometheus, for which many Alertmanagers have a route. */
export function heartbeatAlert(site: Site): AlertContent {
  return {
    labels: withoutEmpty({ ...labelsOf(site), alertname: 'Watchdog', severity: 'none' }),
    annotations: { summary: `The site ${site.site} has a leader and can send alerts` },
  };
}

const labelsOf = ({ labels, site }: Site) => ({ ...labels, site });

/** One remedy in each line. A command is whole or absent: half of one might do harm. */
function textOf(remedies: readonly Remedy[]): string {
  const whole = remedies.map(({ text, command }) => (command ? `${text}: ${command}` : text));
  if (whole.join('\n').length <= TEXT_LENGTH_MAX) return whole.join('\n');
  return [...remedies.map(({ text }) => text), 'For the commands, run: skein why'].join('\n');
}

/** Drops empty values, as Alertmanager does in labels, and cuts long ones. */
function withoutEmpty(texts: Record<string, string | undefined>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(texts).flatMap(([key, text]) =>
      text ? [[key, text.slice(0, TEXT_LENGTH_MAX).toWellFormed()]] : [],
    ),
  );
}
