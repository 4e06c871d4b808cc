/** A status of 200 from Docker proves neither a whole archive nor a loaded image. */

import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import t, { type Test } from 'tap';
import { pack } from 'tar-stream';
import { createDockerImages } from '../../../../../agents/node/pods/runtime/docker/docker-images.ts';

const { signal } = new AbortController();

/** A daemon that has no image to inspect, and answers all other requests with `body`. */
async function answering(t: Test, body: Buffer | string) {
  const directory = await mkdtemp(`${tmpdir()}/skein-docker-`);
  const server = createServer(async (request, response) => {
    await buffer(request);
    if (request.url?.includes('/create')) return void response.writeHead(201).end('{"Id":"x"}');
    response.writeHead(request.url?.includes('/json') ? 404 : 200).end(body);
  }).listen(`${directory}/socket`);
  await once(server, 'listening');
  t.teardown(async () => {
    server.close().closeAllConnections();
    await rm(directory, { recursive: true });
  });
  return createDockerImages(`${directory}/socket`);
}

for (const method of ['save', 'exportFiles'] as const) {
  t.test(`docker images: ${method} fails if the archive lacks its end`, async (t) => {
    const tar = pack();
    for (const name of ['a', 'b']) tar.entry({ name }, name);
    tar.finalize();
    const whole = await buffer(tar as AsyncIterable<Uint8Array>);
    const read = async (body: Buffer) => {
      const store = await answering(t, body);
      if (method === 'save') return buffer(await store.save('x', signal));
      return buffer((await store.exportFiles('x', {}, signal)).archive);
    };
    t.strictSame(await read(whole), whole);
    for (const length of [0, 1024]) await t.rejects(read(whole.subarray(0, length)), /early/);
  });
}

t.test('docker images: a load fails if an image that it reports is absent', async (t) => {
  const images = await answering(t, '{"stream":"Loaded image: shop:1\\n"}\n');
  await t.rejects(images.load(Readable.from([Buffer.from('x')]), signal), /shop:1, but lacks it/);
});
