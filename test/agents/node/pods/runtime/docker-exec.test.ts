/** What the end of Docker's stream means for an attach. */

import { PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import t from 'tap';
import { attachSession } from '../../../../../agents/node/pods/runtime/docker/docker-exec.ts';

async function attach() {
  const stream = new PassThrough().resume();
  const daemon = { isLost: false, isRunning: true, inspections: 0 };
  const container = {
    attach: async () => stream,
    async inspect() {
      daemon.inspections++;
      if (daemon.isLost) throw new Error('connect ECONNREFUSED');
      return { State: { Running: daemon.isRunning }, Config: { Tty: false, OpenStdin: true } };
    },
  };
  const docker = { getContainer: () => container } as unknown as Docker;
  const options = { stdin: true, stdout: true, stderr: true, tty: false };
  const client = new AbortController();
  const session = await attachSession(docker, 'c1', options, client.signal);
  return { stream, daemon, session, client };
}

t.test('attach: succeeds when the container exits', async (t) => {
  const { stream, daemon, session } = await attach();
  daemon.isRunning = false;
  stream.end();
  t.same(await session.exit, { kind: 'exited', code: 0 });
});

t.test('attach: succeeds when the end of the input detaches', async (t) => {
  const { session } = await attach();
  session.closeStdin();
  t.same(await session.exit, { kind: 'exited', code: 0 });
});

t.test('attach: fails when Docker is lost', async (t) => {
  const { stream, daemon, session } = await attach();
  daemon.isLost = true;
  stream.end();
  t.match(await session.exit, { kind: 'failed', message: /Docker was lost/ });
});

t.test('attach: does not poll Docker after its client has left', async (t) => {
  const { daemon, session, client } = await attach();
  const before = daemon.inspections;
  client.abort();
  t.match(await session.exit, { kind: 'failed' });
  t.equal(daemon.inspections, before);
});
