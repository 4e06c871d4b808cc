import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { mkdtemp, rm } from 'node:fs/promises';
import { type Agent, type ClientRequest, createServer, type RequestListener } from 'node:http';
import { tmpdir } from 'node:os';
import { buffer } from 'node:stream/consumers';
import { inspect } from 'node:util';
import t, { type Test } from 'tap';
import { pack } from 'tar-stream';
import { createDockerRuntime } from '../../../../../agents/node/pods/runtime/docker/docker-runtime.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { messageOf } from '../../../../../src/lib/errors.ts';

type Entry = { name: string; type?: 'fifo' | 'symlink'; linkname?: string };

const STARTED = 'http.client.request.start';

/** Serves `listener` in Docker's place; returns the socket's path. */
async function startDaemon(t: Test, listener: RequestListener): Promise<string> {
  // The name of a socket is short.
  const directory = await mkdtemp(`${tmpdir()}/docker-`);
  t.teardown(() => rm(directory, { recursive: true }));
  const socketPath = `${directory}/docker.sock`;
  const daemon = createServer(listener);
  await new Promise<void>((resolve) => {
    daemon.listen(socketPath, resolve);
  });
  t.teardown(() => daemon.close());
  return socketPath;
}

t.test('docker: what a call costs does not grow with the calls under way', async (t) => {
  const socketPath = await startDaemon(t, (_request, response) => {
    response.writeHead(200, { 'Content-Type': 'application/json' }).end('[]');
  });
  const printed: string[] = [];
  const onStart = (message: unknown) => {
    const { agent } = (message as { request: ClientRequest & { agent: Agent } }).request;
    // As the library does with all that it sends.
    printed.push(inspect(agent, { showHidden: true, depth: null }));
  };
  subscribe(STARTED, onStart);
  t.teardown(() => unsubscribe(STARTED, onStart));
  const runtime = createDockerRuntime({ socketPath });
  const { signal } = new AbortController();
  const found = await Promise.all(Array.from({ length: 20 }, () => runtime.list('a=b', signal)));
  t.strictSame(found.flat(), []);
  t.strictSame(printed, new Array(20).fill('Agent'));
});

t.test(
  'docker: the socket counts, whatever DOCKER_HOST says to the commands of a person',
  async (t) => {
    const socketPath = await startDaemon(t, (_request, response) => {
      response.writeHead(200, { 'Content-Type': 'application/json' }).end('{"ServerVersion":"7"}');
    });
    const { signal } = new AbortController();
    for (const elsewhere of [
      `unix://${socketPath}.none`,
      'no address at all',
      'ssh://127.0.0.1:1',
    ]) {
      process.env['DOCKER_HOST'] = elsewhere;
      t.teardown(() => void delete process.env['DOCKER_HOST']);
      const runtime = createDockerRuntime({ socketPath });
      t.match(await runtime.info(signal), { version: 'docker://7' }, elsewhere);
      t.equal(process.env['DOCKER_HOST'], elsewhere, 'it stands for others');
    }
  },
);

t.test('docker: the stop timeout is capped, so that its nanoseconds fit 64 bits', async (t) => {
  const timeouts: (string | null)[] = [];
  const socketPath = await startDaemon(t, ({ url = '' }, response) => {
    timeouts.push(new URLSearchParams(url.split('?')[1]).get('t'));
    response.writeHead(204).end();
  });
  const runtime = createDockerRuntime({ socketPath });
  for (const seconds of [29.5, 2 ** 62])
    await runtime.stop('c1', seconds, new AbortController().signal);
  t.strictSame(timeouts, ['30', '2147483647']);
});

t.test('docker: after a broken import, the sandbox image decides', async (t) => {
  let [imports, isImported] = [0, false];
  const socketPath = await startDaemon(t, (request, response) => {
    if (request.method === 'POST') {
      isImported = ++imports > 1;
      request.socket.destroy();
      return;
    }
    response.writeHead(isImported ? 200 : 404, { 'Content-Type': 'application/json' });
    response.end('{"Id":"sha256:1","Config":{}}');
  });
  const runtime = createDockerRuntime({ socketPath });
  const ensure = () => runtime.ensureSandboxImage('skein/pause:1', new AbortController().signal);
  await t.rejects(ensure(), { message: /^making image skein\/pause:1: / });
  await t.resolves(ensure());
  t.equal(imports, 2);
});

t.test(
  "docker: a container's times are converted from a machine clock that is wrong",
  async (t) => {
    const nowMs = Date.UTC(2027, 0, 1, 12);
    const State = {
      Status: 'running',
      StartedAt: '2027-01-01T09:59:00Z',
      FinishedAt: '0001-01-01T00:00:00Z',
    };
    const socketPath = await startDaemon(t, (_request, response) => {
      const info = {
        Id: 'c1',
        Name: '/c1',
        Created: State.StartedAt,
        State,
        Config: {},
        HostConfig: {},
      };
      response.writeHead(200, { 'Content-Type': 'application/json' }).end(JSON.stringify(info));
    });
    const clock = { ...systemClock, nowMs: () => nowMs, correctionMs: () => 2 * 3_600_000 };
    const runtime = createDockerRuntime({ socketPath, clock });
    t.has(await runtime.inspect('c1', new AbortController().signal), {
      startedAtMs: nowMs - 60_000,
      finishedAtMs: 0,
    });
  },
);

t.test('docker: an image’s accounts are read within bounds, and leave no container', async (t) => {
  const accountsOf = async (image: string, entry: Entry, text = '') => {
    let isRemoved = false;
    const socketPath = await startDaemon(t, ({ method }, response) => {
      isRemoved = method === 'DELETE';
      if (method !== 'GET') {
        response.writeHead(method === 'POST' ? 201 : 204).end('{"Id":"c"}');
        return;
      }
      const archive = pack();
      archive.entry(entry, text);
      archive.finalize();
      void buffer(archive).then((bytes) => response.end(bytes));
    });
    const result = await createDockerRuntime({ socketPath })
      .imageAccounts(image, {}, new AbortController().signal)
      .then(({ group }) => group, messageOf);
    t.ok(isRemoved, image);
    return result;
  };
  const name = 'passwd';
  t.equal(await accountsOf('plain', { name }, 'a:x:1:'), 'a:x:1:');
  t.match(await accountsOf('large', { name }, 'a'.repeat(2 ** 20)), /at most 256 KiB/);
  t.match(await accountsOf('fifo', { name, type: 'fifo' }), /not a file/);
  t.match(await accountsOf('loop', { name, type: 'symlink', linkname: name }), /too many symbolic/);
});
