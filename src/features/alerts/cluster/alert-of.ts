/** The labels and annotations of alerts. Pure. */

import type { Remedy } from '../../../contracts/diagnostics.ts';
import { titleOf } from '../../../diagnostics/why/common/refs.ts';
import type { Findings } from '../../../extension/host.ts';
import type { Alert, AlertReceiverSpec } from '../kinds/alert-receiver.ts';

export type AlertContent = Pick<Alert, 'labels' | 'annotations'>;

type Site = Pick<AlertReceiverSpec, 'site' | 'labels'>;

/** Texts are truncated so that all of a receiver's alerts fit into its status. */
const TEXT_LENGTH_MAX = 1000;
const AFFECTED_MAX = 3;

/**
 * The alert for a problem. Labels are an alert's identity, so they hold nothing that changes while
 * the problem lasts, except its severity.
 */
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

/** The alert that summarizes the `count` problems of a severity that exceed `ALERTS_MAX`. */
export function overflowAlert(severity: string, count: number, site: Site): AlertContent {
  return {
    labels: withoutEmpty({ ...labelsOf(site), alertname: 'TooManyProblems', severity }),
    annotations: {
      summary: `Further problems of the severity ${severity} are not sent: ${count}`,
      remedy: 'List the problems that still exist: skein why',
    },
  };
}

/**
 * The heartbeat. It has the name and severity of kube-prometheus's Watchdog alert, for which many
 * Alertmanagers already have a route.
 */
export function heartbeatAlert(site: Site): AlertContent {
  return {
    labels: withoutEmpty({ ...labelsOf(site), alertname: 'Watchdog', severity: 'none' }),
    annotations: { summary: `The site ${site.site} has a leader and can send alerts` },
  };
}

const labelsOf = ({ labels, site }: Site) => ({ ...labels, site });

/**
 * Formats one remedy per line. If the text is too long, the commands are left out instead of being
 * truncated, because running half a command might do harm.
 */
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
