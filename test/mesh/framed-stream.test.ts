import { text } from 'node:stream/consumers';
import t from 'tap';
import { startCluster } from './support.ts';

t.test('framed stream: frames are read that arrive with the end while it opens', async (t) => {
  const [a, b] = await startCluster(t, 2);
  if (!a || !b) return;
  b.handle('/greeting/1', async (stream) => {
    for (const word of ['hello ', 'and bye']) stream.write(Buffer.from(word));
    await stream.closeWrite();
  });
  const stream = await a.openStream(b.self, '/greeting/1', { deadlineMs: 3000 });
  t.equal(await text(stream.frames), 'hello and bye');
});
