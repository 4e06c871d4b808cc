/** HAProxy's statistics: as metrics for Prometheus, and to find the servers that have drained. */

import { endsStep, type Steps } from '../../../../src/lib/event-loop/time-budget.ts';
import { headerText, labelPair, type Metric, sampleText } from '../../../../src/lib/instruments.ts';
import type { Slot } from './slots.ts';

/** Asks for the rows of frontends and backends, and for those of servers. */
export const SHOW_PROXIES = 'show stat -1 3 -1';
export const SHOW_SERVERS = 'show stat -1 4 -1';

export type Statistics = {
  /** The answer to SHOW_PROXIES. */
  readonly proxies: string;
  /** The answer to `show info`. */
  readonly info: string;
  readonly reloads: number;
};

type Row = (column: string) => string;
type Definition = readonly [column: string, name: string, help: string];

const CLASSES = ['1xx', '2xx', '3xx', '4xx', '5xx'];
const OF_BACKENDS: readonly Definition[] = [
  ['stot', 'backend_sessions_total', 'Requests and streams sent to a Service port.'],
  ['scur', 'backend_sessions', 'Requests and streams under way.'],
  ['connect', 'backend_connections_total', 'Connections opened to endpoints.'],
  ['econ', 'backend_connection_errors_total', 'Requests and streams that reached no endpoint.'],
  ['wretr', 'backend_retries_total', 'Retries at the same endpoint.'],
  ['wredis', 'backend_redispatches_total', 'Retries at another endpoint.'],
  ['act', 'backend_endpoints_up', 'Endpoints that get requests.'],
  ['bin', 'backend_request_bytes_total', 'Bytes from clients.'],
  ['bout', 'backend_response_bytes_total', 'Bytes to clients.'],
];
const OF_PROCESS: readonly Definition[] = [
  ['CurrConns', 'connections', 'Open connections of clients.'],
  ['CumConns', 'connections_total', 'Connections accepted.'],
  ['Maxconn', 'connections_limit', 'The most connections at once.'],
  ['DroppedLogs', 'dropped_log_lines_total', 'Lines of the access log that were dropped.'],
];

/** The metrics in Prometheus' text format. Counters begin anew at a reload. */
export function* metricsText(statistics: Statistics, slots: readonly Slot[]): Steps<string> {
  const owners = new Map(slots.map(({ name, owner }) => [name, owner]));
  const rows = yield* rowsOf(statistics.proxies);
  const backends = new Map<string, Row[]>();
  for (const row of rows) {
    const owner = owners.get(row('pxname'));
    if (owner === undefined) continue;
    const labels = (['namespace', 'service', 'port'] as const)
      .map((label) => labelPair(label, `${owner[label]}`))
      .join(',');
    backends.set(labels, [...(backends.get(labels) ?? []), row]);
    if (endsStep()) yield;
  }
  const frontends = rows.filter((row) => row('pxname').startsWith('http-'));
  const pieces = [
    header('reloads_total', 'Reloads of HAProxy.'),
    sample('reloads_total', [], statistics.reloads),
    header('responses_total', "Responses to clients by status class, with the proxy's own."),
    ...byClass('responses_total', [], frontends),
  ];
  for (const [field, name, help] of OF_PROCESS) {
    const [, value = 0] = new RegExp(`^${field}: (\\d+)`, 'm').exec(statistics.info) ?? [];
    pieces.push(header(name, help), sample(name, [], Number(value)));
  }
  pieces.push(header('backend_responses_total', 'Responses for a Service port by status class.'));
  for (const [labels, own] of backends) {
    pieces.push(...byClass('backend_responses_total', [labels], own));
    if (endsStep()) yield;
  }
  for (const [column, name, help] of OF_BACKENDS) {
    pieces.push(header(name, help));
    for (const [labels, own] of backends) {
      pieces.push(sample(name, [labels], sum(own, column)));
      if (endsStep()) yield;
    }
  }
  return pieces.join('');
}

/** Parses the answer to SHOW_SERVERS, and returns the disabled servers as `<backend>/<name>`. */
export function* drainingServers(text: string): Steps<string[]> {
  const rows = yield* rowsOf(text);
  return rows
    .filter((row) => row('status') === 'MAINT')
    .map((row) => `${row('pxname')}/${row('svname')}`);
}

function* rowsOf(csv: string): Steps<Row[]> {
  const [head = '', ...lines] = csv.split('\n');
  const columns = new Map(
    head
      .slice('# '.length)
      .split(',')
      .map((name, index) => [name, index]),
  );
  const rows: Row[] = [];
  for (const line of lines) {
    const values = line.split(',');
    rows.push((column) => values[columns.get(column) ?? -1] ?? '');
    if (endsStep()) yield;
  }
  return rows;
}

const sum = (rows: readonly Row[], column: string): number =>
  rows.reduce((total, row) => total + Number(row(column)), 0);

const byClass = (name: string, labels: string[], rows: readonly Row[]): string[] =>
  CLASSES.map((code) =>
    sample(name, [...labels, labelPair('code', code)], sum(rows, `hrsp_${code}`)),
  );

const sample = (name: string, labels: readonly string[], value: number): string =>
  sampleText(`skein_ingress_${name}`, labels, value);

function header(name: string, help: string): string {
  const type: Metric['type'] = name.endsWith('_total') ? 'counter' : 'gauge';
  return headerText({ name: `skein_ingress_${name}`, help, type });
}
