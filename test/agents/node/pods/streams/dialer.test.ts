import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import t from 'tap';
import { tcpDialer } from '../../../../../agents/node/pods/common/dialer.ts';

t.test('dialer: a server that has ended its half can still be written to', async (t) => {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const accepted = once(server, 'connection');
  const { port } = server.address() as AddressInfo;
  const pipe = await tcpDialer.connect('127.0.0.1', port, new AbortController().signal);
  const [socket] = (await accepted) as [Socket];
  const received = text(socket.end('early'));
  t.equal(await text(pipe.input), 'early');
  await pipe.write(Buffer.from('late'));
  pipe.closeWrite();
  t.equal(await received, 'late');
});
