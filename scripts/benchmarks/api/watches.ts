/**
 * Ten thousand watches on one node, each over its own connection. Measures the resident memory per
 * watch, how soon all of them receive one change, and how long that blocks the event loop.
 */

import { connect, type TLSSocket } from 'node:tls';
import { runLoad } from '../common/http-load.ts';
import type { BenchLab } from '../common/lab.ts';
import type { LoadTarget } from '../common/load-request.ts';
import type { Row } from '../common/report.ts';
import {
  encodeFrame,
  FLAG,
  FRAME,
  FrameReader,
  openingFrames,
  PREFACE,
  replyTo,
  requestHead,
} from '../common/wire.ts';
import { fetchAll, loopStallMs, resident } from './memory.ts';

const WATCHES = 10_000;
/** Handshakes under way at once. */
const OPENING = 32;
const CHANGES = 5;
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
const DEADLINE_MS = 60_000;
const EVENT = '"type":"ADDED"';

/** The table's line about watches. */
export async function benchWatches(lab: BenchLab, watches = WATCHES): Promise<Row[]> {
  const target = lab.target(0);
  const pid = await lab.skeinPid('node1');
  const { text } = await fetchAll(target, CONFIG_MAPS, true);
  const revision = /"resourceVersion":"(\d+)"/.exec(text)?.[1] ?? '0';
  const before = await resident(pid);
  let events = 0;
  const sockets: TLSSocket[] = [];
  let begun = 0;
  const openOne = async () => {
    while (begun < watches) {
      begun++;
      const watch = await openWatch(target, revision, (data) => {
        if (data.includes(EVENT)) events++;
      });
      sockets.push(watch);
    }
  };
  await Promise.all(Array.from({ length: OPENING }, openOne));
  const opened = await resident(pid);
  await loopStallMs(target);
  const times: number[] = [];
  for (let change = 1; change <= CHANGES; change++) {
    const body = JSON.stringify({ metadata: { name: `told-${change}` }, data: { x: 'y' } });
    const started = performance.now();
    await runLoad(target, { connections: 1, count: 1 }, () => {
      return { method: 'POST', path: CONFIG_MAPS, body };
    });
    while (events < change * sockets.length) {
      if (performance.now() - started > DEADLINE_MS) throw new Error('some were not told');
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    times.push(performance.now() - started);
  }
  const stallMs = await loopStallMs(target);
  for (const socket of sockets) socket.destroy();
  const kib = ((opened.nowMib - before.nowMib) * 1024) / sockets.length;
  return [
    {
      what: `${sockets.length} watches over connections of their own, told of one change`,
      measured: `${Math.min(...times).toFixed(0)} to ${Math.max(...times).toFixed(0)} ms until all know, the loop stands still for ${stallMs.toFixed(0)} ms at most; ${kib.toFixed(0)} KiB resident for each, its TLS connection included`,
      goal: 'all are told',
    },
  ];
}

/**
 * Opens watches of all ConfigMaps after `revision` over one HTTP/2 connection, as a Go client does.
 * `onData` gets the index of the watch. The protocol is written by hand, so that thousands of
 * watches cost the client little.
 */
export function openWatches(
  target: LoadTarget,
  revision: string,
  watches: number,
  onData: (watch: number, data: Buffer) => void,
): Promise<TLSSocket> {
  const { host, port, ca, cert, key } = target;
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, ca, cert, key, ALPNProtocols: ['h2'] }, () => {
      const head = requestHead(`${host}:${port}`, {
        method: 'GET',
        path: watchPath(revision),
      });
      const flags = FLAG.endStream | FLAG.endHeaders;
      socket.write(Buffer.concat([PREFACE, openingFrames()]));
      for (let watch = 0; watch < watches; watch++) {
        socket.write(encodeFrame(FRAME.headers, flags, watch * 2 + 1, head));
      }
    });
    const reader = new FrameReader({ pieces: true });
    let begun = 0;
    socket.on('data', (chunk: Buffer) =>
      reader.push(chunk, (frame) => {
        const reply = replyTo(frame);
        if (reply !== undefined) socket.write(reply);
        if (frame.type === FRAME.data) onData((frame.stream - 1) / 2, frame.payload);
        else if (frame.type === FRAME.headers && ++begun === watches) resolve(socket);
        else if (frame.type === FRAME.reset || frame.type === FRAME.goAway) {
          reject(new Error('a watch was refused'));
        }
      }),
    );
    socket.once('error', reject);
  });
}

const watchPath = (revision: string) =>
  `${CONFIG_MAPS}?watch=1&allowWatchBookmarks=true&resourceVersion=${revision}`;

/**
 * Opens a watch of all ConfigMaps after `revision`. The request is written by hand, so that
 * thousands of watches cost the client little.
 */
export function openWatch(
  target: LoadTarget,
  revision: string,
  onData: (data: Buffer) => void,
): Promise<TLSSocket> {
  const { host, port, ca, cert, key } = target;
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port, ca, cert, key, ALPNProtocols: ['http/1.1'] }, () => {
      socket.write(`GET ${watchPath(revision)} HTTP/1.1\r\nhost: ${host}:${port}\r\n\r\n`);
    });
    let begun = false;
    socket.on('data', (data: Buffer) => {
      if (!begun) {
        begun = true;
        const head = data.toString('latin1', 0, 200);
        if (head.startsWith('HTTP/1.1 200')) resolve(socket);
        else reject(new Error(`a watch was refused: ${head}`));
      }
      onData(data);
    });
    socket.once('error', reject);
  });
}
