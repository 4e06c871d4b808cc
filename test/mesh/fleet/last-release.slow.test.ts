/** A fleet link between today's code and the last release, with either as the hub. */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import t from 'tap';
import type { StreamHandler } from '../../../src/contracts/channels.ts';
import type {
  ConnectionHandlers,
  FleetConnection,
} from '../../../src/contracts/fleet-transport.ts';
import { Instruments } from '../../../src/lib/instruments.ts';
import { silentLogger as logger } from '../../../src/lib/logger.ts';
import { createFleetTransport } from '../../../src/mesh/fleet/transport.ts';
import { installRelease, LAST_RELEASE } from '../../e2e/support/releases.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';
import { LOOPBACK, WAIT } from './support.ts';

const { program } = await installRelease(LAST_RELEASE);
const released: { createFleetTransport: typeof createFleetTransport } = await import(
  join(program, '../../../src/mesh/fleet/transport.ts')
);

const echo: StreamHandler = async (stream) => {
  for await (const frame of stream.frames) await stream.send(frame);
  await stream.closeWrite();
};
const handlers: ConnectionHandlers = {
  request: () => async (body) => body,
  stream: (protocol) => (protocol === '/echo' ? { handler: echo } : undefined),
};

for (const [name, createHub, createSite] of [
  ['today', createFleetTransport, released.createFleetTransport],
  [LAST_RELEASE, released.createFleetTransport, createFleetTransport],
] as const) {
  t.test(`last release: a fleet link works with a hub of ${name}`, async (t) => {
    const clock = new VirtualClock();
    const start = (create: typeof createFleetTransport) =>
      create(
        { clock, logger, metrics: { own: new Instruments() }, certificate: () => undefined },
        { host: LOOPBACK, port: 0 },
        { handshakeGapMs: 0 },
      );
    const [hub, site] = [start(createHub), start(createSite)];
    const key = await hub.createKey();
    let accepted: PromiseWithResolvers<FleetConnection>;
    const accept = (connection: FleetConnection) => {
      accepted.resolve(connection);
      return handlers;
    };
    const listener = await hub.listen({ key, accept });
    t.teardown(() => listener.close());
    for (const closer of ['hub', 'site']) {
      accepted = Promise.withResolvers();
      const atSite = await site.dial({
        key: await site.createKey(),
        addresses: [`${LOOPBACK}:${listener.port}`],
        peerId: hub.peerIdOf(key),
        name: 'hub',
        handlers,
        signal: new AbortController().signal,
      });
      const atHub = await accepted.promise;
      t.equal(await atSite.request('echo', 1, WAIT), 1, 'a request before the admission');
      atHub.admit('shop');
      for (const connection of [atHub, atSite]) {
        t.equal(await connection.request('echo', 2, WAIT), 2);
        await t.rejects(connection.openStream('/other', WAIT), { code: 'remote-failed' });
        const stream = await connection.openStream('/echo', WAIT);
        const echoed = buffer(stream.frames);
        const frames = [1, 0, 1500, 1_000_000, 70_000].map((bytes) => randomBytes(bytes));
        for (const frame of frames) await stream.send(frame);
        await stream.closeWrite();
        t.ok((await echoed).equals(Buffer.concat(frames)));
      }
      const [near, far] = closer === 'hub' ? [atHub, atSite] : [atSite, atHub];
      near.close('revoked');
      t.strictSame(await far.ended, { by: 'peer', reason: 'revoked' });
    }
  });
}
