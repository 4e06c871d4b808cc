/** Fetches a pod's Prometheus page through the pod's node, which NetworkPolicies always admit. */

import type { IncomingMessage } from 'node:http';
import { withDeadline } from '../../lib/async.ts';
import type { Clock } from '../../lib/clock.ts';
import { TimeBudget } from '../../lib/event-loop/time-budget.ts';
import { http } from '../../lib/node-http.ts';
import type { Pod } from '../../resources/generated/kinds.ts';
import { connectToPod } from '../proxy/endpoints.ts';
import type { ProxyTarget } from '../proxy/target.ts';
import type { StreamsFor } from '../streams/pod-target.ts';

export type ScrapeComponents = { readonly streamsFor: StreamsFor; readonly clock: Clock };

const ANNOTATION = 'prometheus.io/';
const METRICS_PORT = /(^|-)metrics$/;
const SCRAPE_MS = 3000;
const PAGE_CHARACTERS_MAX = 4 * 1024 * 1024;
const LINE_CHARACTERS_MAX = 64 * 1024;

/** True for a running pod that declares a page, by annotation or by the name of a port. */
export function hasMetricsPage(pod: Pod): boolean {
  const { metadata, status } = pod;
  if (status?.phase !== 'Running' || metadata.deletionTimestamp !== undefined) return false;
  const scrape = metadata.annotations?.[`${ANNOTATION}scrape`];
  if (scrape !== undefined) return scrape === 'true';
  return portsOf(pod).some(({ name = '' }) => METRICS_PORT.test(name));
}

/** Passes each line of the page to `read`. Rejects with a message for the pod's owner. */
export async function scrapePod(
  components: ScrapeComponents,
  pod: Pod,
  read: (line: string) => void,
): Promise<void> {
  const { clock } = components;
  const { path, ...target } = targetOf(pod);
  const what = `GET ${path} at port ${target.port}`;
  const fetchPage = async (signal: AbortSignal) => {
    const connection = await connectToPod(components, target, signal);
    try {
      const headers = { host: `localhost:${target.port}`, accept: 'text/plain;version=0.0.4' };
      const answer = await new Promise<IncomingMessage>((resolve, reject) => {
        const options = { createConnection: () => connection, path, headers, signal };
        http.get(options, resolve).on('error', reject);
      });
      if (answer.statusCode !== 200) throw new Error(`${what} returned ${answer.statusCode}`);
      await readLines(answer.setEncoding('latin1'), read, new TimeBudget(clock));
    } finally {
      connection.destroy();
    }
  };
  return withDeadline(fetchPage, { deadlineMs: SCRAPE_MS, clock, what });
}

async function readLines(
  page: AsyncIterable<string>,
  read: (line: string) => void,
  timeBudget: TimeBudget,
): Promise<void> {
  let size = 0;
  let rest = '';
  for await (const chunk of page) {
    size += chunk.length;
    if (size > PAGE_CHARACTERS_MAX) throw new Error('the page is larger than 4 MiB');
    const lines = (rest + chunk).split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > LINE_CHARACTERS_MAX) throw new Error('a line is longer than 64 KiB');
    for (const line of lines) {
      if (timeBudget.isSpent) await timeBudget.yieldNow();
      read(line);
    }
  }
  read(rest);
}

function targetOf(pod: Pod): ProxyTarget & { readonly path: string } {
  if (pod.spec.hostNetwork) throw new Error('pods with hostNetwork are not scraped');
  const setting = (name: string) => pod.metadata.annotations?.[ANNOTATION + name];
  const wrong = (name: string, rule: string) =>
    new Error(`annotation ${ANNOTATION}${name} must be ${rule}`);
  const ports = portsOf(pod);
  const asked = setting('port');
  const declared =
    asked === undefined
      ? (ports.find(({ name = '' }) => METRICS_PORT.test(name)) ?? ports[0])
      : ports.find(({ name }) => name === asked);
  const port = declared?.containerPort ?? Number(asked);
  if (!Number.isInteger(port) || port < 1 || port > 65_535) {
    throw wrong('port', 'the number or name of a port');
  }
  const scheme = setting('scheme') ?? 'http';
  if (scheme !== 'http' && scheme !== 'https') throw wrong('scheme', 'http or https');
  const path = setting('path') ?? '/metrics';
  if (!/^\/[!-~]{0,255}$/.test(path)) throw wrong('path', 'a short absolute path without spaces');
  return { pod: pod as Pod, port, scheme, path };
}

function portsOf({ spec }: Pod) {
  return [...spec.containers, ...(spec.initContainers ?? [])]
    .flatMap(({ ports }) => ports ?? [])
    .filter(({ protocol = 'TCP' }) => protocol === 'TCP');
}
