/** The report as one HTML page, which has no script and loads nothing. Pure. */

import type { Cause, GameDayStatus, StepStatus } from '../../../kinds/game-day.ts';
import type { SteadyProbe } from '../../../kinds/schemas/game-day.ts';
import { formatOffset, plotOf } from '../../../plots/game-day.ts';
import { type Markup, markup, markupOf } from './markup.ts';
import type { Advice, Report } from './report.ts';
import { STYLE } from './style.ts';
import {
  causeOf,
  countersOf,
  faultOf,
  firstBreakOf,
  formatSeconds,
  headlineOf,
  namesOf,
  quotesOf,
  tallyOf,
} from './words.ts';

type Cell = Markup | string | undefined;

export function toHtml(report: Report): string {
  const { name, outcome, summary, advice, leftOut, gameDay } = report;
  const { metadata, spec, status } = gameDay;
  const first = firstBreakOf(report);
  const fixes = advice.filter(({ faults }) => faults.length > 0);
  const risks = advice.filter(({ faults }) => faults.length === 0);
  const facts =
    status &&
    ` · started ${status.startTime.replace(/\.\d+/, '')} · took ${formatOffset(status.countedUntilMs)} · seed ${status.seed}`;
  return markup`<!doctype html>
<html lang="en">
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>${headlineOf(report)}: game day ${name}</title>
<style>${STYLE}</style>
</head>
<body>
<main>
<h1>Game day ${name}</h1>
<p class="muted">Namespace ${metadata.namespace}${facts}</p>
<p class="verdict ${outcome}"><strong>${headlineOf(report)}.</strong> ${summary}</p>
${first && section('What broke first', markup`<p>${first.text}</p>${first.why ? causeMarkup(first.why) : markup`<p>${causeOf(undefined)}</p>`}`)}
${status && section('Errors and latency', markupOf(plotOf(status)))}
${fixes.length > 0 && section('What would fix it', markup`<ul>${fixes.map(adviceMarkup)}</ul>`)}
${table(
  'Faults',
  ['Fault', 'Start', 'Hit', 'Result', 'Probes'],
  (status?.steps ?? []).map(stepRow),
)}
${lastLinesMarkup(report)}
${table(
  'Left out',
  ['Fault', 'Reason'],
  leftOut.map(({ fault, reason }) => [fault, reason]),
)}
${risks.length > 0 && section('Other risks', markup`<ul>${risks.map(adviceMarkup)}</ul>`)}
${table('Steady state', ['Probe', 'Checks', 'Limits'], spec.steadyState.map(probeRow))}
${status && table('Timeline', ['Time', 'Topic', 'Event'], timelineRows(status))}
</main>
</body>
</html>
`.source;
}

function section(title: string, content: Markup): Markup {
  return markup`<section><h2>${title}</h2>\n${content}</section>`;
}

function table(title: string, columns: readonly string[], rows: readonly Cell[][]): Markup | false {
  const head = columns.map((column) => markup`<th scope="col">${column}</th>`);
  const body = rows.map((row) => markup`<tr>${row.map((cell) => markup`<td>${cell}</td>`)}</tr>\n`);
  const whole = markup`<table><thead><tr>${head}</tr></thead><tbody>\n${body}</tbody></table>`;
  return rows.length > 0 && section(title, scrolling(title, whole));
}

/** Wraps content so that it scrolls sideways on a narrow screen, also by keyboard. */
function scrolling(label: string, content: Markup): Markup {
  return markup`<div class="scrolls" role="group" aria-label="${label}" tabindex="0">${content}</div>`;
}

function causeMarkup({ subject, cause, remedies }: Cause): Markup {
  const items = remedies.map(
    ({ text, command }) => markup`<li>${text}${command && markup`<pre>${command}</pre>`}</li>`,
  );
  return markup`<p><code>skein why ${subject.kind.toLowerCase()}/${subject.name}</code> said then: ${cause}</p>
${items.length > 0 && markup`<ul>${items}</ul>`}`;
}

function lastLinesMarkup(report: Report): Markup | false {
  const { quotes, notes } = quotesOf(report);
  const parts = [
    ...quotes.map(({ heading, lines }) => {
      const text = lines.length > 0 && markup`<pre>${lines.map((line) => markup`${line}\n`)}</pre>`;
      return markup`<p>${heading}</p>${text}\n`;
    }),
    ...notes.map((note) => markup`<p class="muted">${note}</p>`),
  ];
  return parts.length > 0 && section('Last lines of dead containers', markup`${parts}`);
}

function adviceMarkup({ problem, remedy, commands, faults }: Advice): Markup {
  const explained = faults.length > 0 && markup` <span class="muted">(${faults.join(', ')})</span>`;
  return markup`<li><strong>${problem}</strong>${explained}<br>${remedy}.${commands.map((one) => markup`<pre>${one}</pre>`)}</li>\n`;
}

function stepRow(step: StepStatus): Cell[] {
  const { name, phase, message, why, startedAtMs, recoveryMs, targets, probes = [] } = step;
  const note = (text: string | undefined) => text && markup`<div class="muted">${text}</div>`;
  const recovery = recoveryMs ? `Steady again after ${formatSeconds(recoveryMs)}.` : undefined;
  return [
    markup`<strong>${name}</strong>${note(faultOf(step))}`,
    startedAtMs === undefined ? undefined : formatOffset(startedAtMs),
    markup`${targets && namesOf(targets)}${note(countersOf(step))}`,
    markup`<strong class="${phase}">${phase}</strong>${phase !== 'Passed' && note(message)}${note(recovery)}${note(why && causeOf(why))}`,
    markup`${probes.map((probe) => markup`<div class="tally">${probe.name}: ${tallyOf(probe)}</div>`)}`,
  ];
}

function probeRow(probe: SteadyProbe): Cell[] {
  const { name, http, tcp, mode = http || tcp ? 'Continuous' : 'Edge' } = probe;
  const { maxErrorPercent = 0, maxLatency, latencyPercentile = 99 } = probe;
  const latency = maxLatency ? `, ${latencyPercentile} % within ${maxLatency}` : '';
  const when = mode === 'Edge' ? 'before and after each fault' : 'throughout each fault';
  return [name, checkOf(probe), `at most ${maxErrorPercent} % errors${latency}, ${when}`];
}

function checkOf({ http, tcp, ready, exec, metric }: SteadyProbe): string {
  if (http) return `${http.method ?? 'GET'} ${http.url}`;
  if (tcp) return `a connection to ${tcp.address}`;
  if (ready) return `${ready.minReady ?? 'all'} of the pods of ${ready.kind} ${ready.name} ready`;
  return exec ? `the command ${exec.command.join(' ')}` : `the metric ${metric?.name}`;
}

function timelineRows({ timeline, timelineOmitted }: GameDayStatus): Cell[][] {
  return [
    ...timeline.map(({ atMs, topic, text }) => [formatOffset(atMs), topic, text]),
    ...(timelineOmitted ? [['', '', `and ${timelineOmitted} more`]] : []),
  ];
}
