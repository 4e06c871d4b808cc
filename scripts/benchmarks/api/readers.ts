/**
 * Read load on one node: a list of ten thousand pods, and a thousand watches that each receive
 * every change.
 */

import { writeFile } from 'node:fs/promises';
import type { TLSSocket } from 'node:tls';
import { runLoad } from '../common/http-load.ts';
import type { BenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import type { Row } from '../common/report.ts';
import { fetchAll, pod, resident } from './memory.ts';
import { openWatch, openWatches } from './watches.ts';

const PODS = 10_000;
const LISTS = 20;
const WATCHES = 1_000;
/** The number of watches that share one HTTP/2 connection, as they do in Go's clients. */
const STREAMS = 250;
const EVENTS_PER_SECOND = 200;
const WATCH_SECONDS = 10;
/** How many watches have their events parsed. For the other watches, only bytes are counted. */
const SAMPLES = 10;
const DEADLINE_MS = 60_000;
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const PODS_PATH = '/api/v1/namespaces/default/pods';
const SENT = /"sent":"([\d.]+)"/g;

/** `lab` must have one node, and cannot be reused afterwards. */
export async function benchReaders(lab: BenchLab): Promise<Row[]> {
  const target = lab.target(0);
  const pid = await lab.skeinPid('node1');
  return [
    await benchWatching(target, WATCHES / STREAMS),
    await benchWatching(target, WATCHES),
    await benchList(target, pid),
  ];
}

async function benchList(target: LoadTarget, pid: number): Promise<Row> {
  await runLoad(target, { connections: 16, count: PODS }, (index) => {
    return { method: 'POST', path: PODS_PATH, body: pod(index) };
  });
  const path = '/api/v1/pods';
  await fetchAll(target, path);
  // Reset the process's peak resident memory (proc(5)).
  await writeFile(`/proc/${pid}/clear_refs`, '5');
  const before = await resident(pid);
  const times: number[] = [];
  for (let list = 0; list < LISTS; list++) times.push((await fetchAll(target, path)).seconds);
  const after = await resident(pid);
  times.sort((one, other) => one - other);
  const [median = 0, worst = 0] = [times[LISTS >> 1], times.at(-1)].map((s = 0) => s * 1000);
  return {
    what: `list of ${PODS} pods, one node`,
    measured: `median ${median.toFixed(0)} ms, worst ${worst.toFixed(0)} ms of ${LISTS}; ${after.peakMib - before.nowMib} MiB more at most`,
    goal: '150 ms, 60 MiB',
  };
}

/** Uses HTTP/1.1 if there is one connection for each watch, and HTTP/2 if there are fewer. */
export async function benchWatching(target: LoadTarget, connections: number): Promise<Row> {
  const { text } = await fetchAll(target, CONFIG_MAPS, true);
  const revision = /"resourceVersion":"(\d+)"/.exec(text)?.[1] ?? '0';
  const delays: number[] = [];
  let bytes = 0;
  const listener = (watch: number) => {
    // An event may come in two pieces.
    let begun = '';
    return (data: Buffer): void => {
      bytes += data.length;
      if (watch % (WATCHES / SAMPLES) !== 0) return;
      const nowMs = performance.now();
      const text = begun + data.toString('latin1');
      const whole = text.lastIndexOf('\n') + 1;
      for (const [, sent] of text.slice(0, whole).matchAll(SENT)) delays.push(nowMs - Number(sent));
      begun = text.slice(whole);
    };
  };
  const listeners = Array.from({ length: WATCHES }, (_, watch) => listener(watch));
  const sockets: TLSSocket[] = [];
  const each = WATCHES / connections;
  for (let first = 0; first < WATCHES; first += each) {
    const onData = (watch: number, data: Buffer) => listeners[first + watch]?.(data);
    sockets.push(
      each === 1
        ? await openWatch(target, revision, (data) => onData(0, data))
        : await openWatches(target, revision, each, onData),
    );
  }
  const events = EVENTS_PER_SECOND * WATCH_SECONDS;
  const load = { connections: 8, count: events, perSecond: EVENTS_PER_SECOND };
  const make = () => {
    const data = { sent: performance.now().toFixed(3) };
    const body = JSON.stringify({ metadata: { generateName: 'heard-' }, data });
    return { method: 'POST', path: CONFIG_MAPS, body };
  };
  // The first round warms both sides up.
  await runLoad(target, load, make);
  await allHeard(delays, events * SAMPLES);
  delays.length = 0;
  bytes = 0;
  const { seconds } = await runLoad(target, load, make);
  await allHeard(delays, events * SAMPLES);
  for (const socket of sockets) socket.destroy();
  delays.sort((one, other) => one - other);
  const at = (share: number) => (delays[Math.floor((delays.length - 1) * share)] ?? 0).toFixed(0);
  return {
    what: `${WATCHES} watches of one kind over ${connections} connections, each told of every change, one node`,
    measured: `${(events / seconds).toFixed(0)} events/s to each (p50 ${at(0.5)} ms, p99 ${at(0.99)} ms from the request; ${(bytes / 2 ** 20 / seconds).toFixed(0)} MiB/s)`,
    goal: `${EVENTS_PER_SECOND} events/s, p99 100 ms`,
  };
}

async function allHeard(delays: readonly number[], expected: number): Promise<void> {
  const endMs = performance.now() + DEADLINE_MS;
  while (delays.length < expected) {
    if (performance.now() > endMs) throw new Error('some watches were not told of everything');
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}
