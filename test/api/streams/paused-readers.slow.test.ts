/** Readers that pause for longer than the listener's TCP user timeout, which runs in real time. */

import { once } from 'node:events';
import { buffer } from 'node:stream/consumers';
import { setTimeout as pause } from 'node:timers/promises';
import t from 'tap';
import { until } from '../../support/until.ts';
import { POD, type Script, scriptedPod } from './scripted-node.ts';

/** The timeout is 25 s, and the kernel checks it only when it probes the closed window. */
const PAUSE_MS = 32_000;
/** More than the sockets' buffers hold. */
const OUTPUT = Buffer.alloc(16 * 1024 * 1024, 1);

t.setTimeout(180_000);

function flood({ output }: Script): void {
  for (let at = 0; at < OUTPUT.length; at += 65_536) output.push(OUTPUT.subarray(at, at + 65_536));
  output.end();
}

t.test('streams: a reader that pauses gets all output', async (t) => {
  const pod = await scriptedPod(t, 'local');
  const log = await pod.server.open(`${POD}/log`);
  flood(await pod.next());

  const opening = pod.server.open(`${POD}:80/proxy/`);
  const server = await pod.next();
  server.read();
  await until(() => server.received > 0);
  server.output.push(Buffer.from('HTTP/1.1 200 OK\r\n\r\n'));
  flood(server);
  const proxied = await opening;

  const socket = await pod.webSocket('/exec?command=x&stdout=1', 'v5.channel.k8s.io');
  const closed = once(socket, 'close');
  let bytes = 0;
  socket.on('message', (data: Buffer) => {
    if (data[0] === 1) bytes += data.length - 1;
  });
  socket.pause();
  flood(await pod.next());

  await pause(PAUSE_MS);
  socket.resume();
  t.same([(await closed)[0], bytes], [1000, OUTPUT.length], 'exec');
  t.equal((await buffer(log)).length, OUTPUT.length, 'log');
  t.equal((await buffer(proxied)).length, OUTPUT.length, 'proxy');
});
