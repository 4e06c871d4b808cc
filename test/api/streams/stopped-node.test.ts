/** Streams of a pod whose node has stopped, in a cluster that has a quorum. */

import { once } from 'node:events';
import t from 'tap';
import { POD, scriptedPod } from './scripted-node.ts';

const NAMED = 'node \\\\?"n1\\\\?" does not answer: ';

t.test('streams: a stopped node is named, and the quorum is not blamed', async (t) => {
  const pod = await scriptedPod(t, 'remote');
  await pod.stopNode();
  const log = await pod.server.ask(`${POD}/log`);
  t.match(log, { code: 503, body: { reason: 'ServiceUnavailable' } });
  t.match(log.body.message, new RegExp(`^${NAMED}`));
  for (const path of ['/exec?command=x&stdout=1', '/attach?stdout=1', '/portforward?ports=80']) {
    let received = '';
    const socket = await pod.webSocket(path, 'v4.channel.k8s.io', (data) => {
      received += data;
    });
    if (socket.readyState !== socket.CLOSED) await once(socket, 'close');
    t.match(received, new RegExp(NAMED), path);
  }
});

t.test('streams: a node that stops during a command is named', async (t) => {
  const pod = await scriptedPod(t, 'remote');
  let received = '';
  const socket = await pod.webSocket('/exec?command=x&stdout=1', 'v4.channel.k8s.io', (data) => {
    received += data;
  });
  const script = await pod.next();
  script.output.push(Buffer.from('begun'));
  await pod.server.until(async () => received.includes('begun'));
  await Promise.all([pod.stopNode(), once(socket, 'close')]);
  t.match(received, /the connection to node \\"n1\\" broke: /);
});
