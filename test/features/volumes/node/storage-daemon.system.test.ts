/** The wait for a daemon's socket, with a program that is held between bind(2) and listen(2). */

import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { Daemon } from '../../../../agents/node/common/daemon.ts';
import { untilListening } from '../../../../src/features/volumes/node/storage-daemon.ts';

/** Binds `link`, listens once the file `go` exists, and answers one connection, as a relay does. */
const SERVER = `
use Socket;
socket OTHER, AF_UNIX, SOCK_STREAM, 0 and bind OTHER, pack_sockaddr_un 'other' or die $!;
listen OTHER, 1;
socket SERVER, AF_UNIX, SOCK_STREAM, 0 and bind SERVER, pack_sockaddr_un 'link' or die $!;
select undef, undef, undef, 0.005 until -e 'go';
listen SERVER, 1;
accept CLIENT, SERVER;
print CLIENT 'first';`;

/** Lets the server listen only after the wait has polled five times with the socket's file there. */
class HeldServer extends Daemon {
  #polls = 0;

  override isAlive(): boolean {
    const path = (name: string) => join(this.directory, name);
    if (existsSync(path('link')) && ++this.#polls === 5) writeFileSync(path('go'), '');
    return super.isAlive();
  }
}

async function start(t: Test, script: string) {
  // The path of tap's own directory is too long for a socket.
  const directory = await mkdtemp(join(tmpdir(), 'skein-listen-'));
  const daemon = new HeldServer('server', directory);
  t.teardown(async () => {
    await daemon.kill();
    await rm(directory, { recursive: true });
  });
  const args = ['-c', script, 'sh', SERVER];
  await daemon.ensure({ program: 'sh', package: 'dash', args, once: true });
  return { daemon, directory, socket: join(daemon.directory, 'link') };
}

const SCRIPTS = { 'the program': 'exec perl -e "$1"', 'its child': 'perl -e "$1"; exit' };

for (const [listener, script] of Object.entries(SCRIPTS)) {
  t.test(`volumes: a daemon has started only when ${listener} listens`, async (t) => {
    const { daemon, directory, socket } = await start(t, script);
    // Another volume's socket has the same name.
    const namesake = createServer().listen(join(directory, 'link'));
    t.teardown(() => namesake.close());
    await once(namesake, 'listening');
    await untilListening(daemon, socket);
    t.equal(await text(connect(socket)), 'first');
  });
}

t.test('volumes: a daemon that exits and leaves its socket file has not started', async (t) => {
  const { daemon, socket } = await start(t, ': > link');
  await t.rejects(untilListening(daemon, socket), /a program of the volume did not start/);
});
