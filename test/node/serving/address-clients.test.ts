import { EventEmitter } from 'node:events';
import t from 'tap';
import { silentLogger } from '../../../src/lib/logger.ts';
import { AddressClients } from '../../../src/node/serving/address-clients.ts';
import { withInbox } from '../../support/inbox.ts';
import { MemoryNetwork } from '../../support/memory-mesh.ts';
import { VirtualClock } from '../../support/virtual-clock.ts';

const ADDRESS = '192.0.2.239';

/** Replicas a, b and c; a holds the address. */
function world() {
  const clock = new VirtualClock();
  const network = new MemoryNetwork(clock);
  const state = { holder: 'a', tickled: new Set<string>() };
  const start = (name: string) =>
    new AddressClients({
      ...withInbox(network.start(name)),
      clock,
      log: silentLogger,
      address: () => ({ address: ADDRESS, port: 6443 }),
      holds: () => state.holder === name,
      async tickle(connections) {
        for (const { client, server } of connections) {
          state.tickled.add(`${name}: ${server.ip}:${server.port} to ${client.ip}:${client.port}`);
        }
      },
    });
  const a = start('a');
  start('b');
  const connect = (remotePort: number, localAddress = `::ffff:${ADDRESS}`) => {
    const ends = { localAddress, remoteAddress: '::ffff:192.0.2.7', remotePort };
    const socket = Object.assign(new EventEmitter(), ends);
    a.accepted(socket as never);
    return socket;
  };
  const pass = async (seconds: number) => {
    for (let step = 0; step < 10 * seconds; step++) {
      clock.advance(100);
      await new Promise(setImmediate);
    }
  };
  return { clock, network, state, start, connect, pass };
}

t.test("address-clients: the address's next holder tickles a lost replica's clients", async (t) => {
  const { clock, network, state, start, connect, pass } = world();
  connect(1000);
  connect(1001, '192.0.2.11');
  const closing = connect(1002);
  await pass(2);
  closing.emit('close');
  await pass(2);
  start('c');
  await pass(2);
  t.equal(clock.msToNext(), undefined, 'open connections cost nothing');
  network.kill('a');
  await pass(2);
  t.strictSame([...state.tickled], [], 'not before the address has moved');
  state.holder = 'c';
  await pass(10);
  t.strictSame([...state.tickled], [`c: ${ADDRESS}:6443 to 192.0.2.7:1000`]);
  t.equal(clock.msToNext(), undefined);
});

t.test("address-clients: only valid clients of the address's family are tickled", async (t) => {
  const { network, state, pass } = world();
  const good = { ip: '192.0.2.7', port: 1 };
  const bad = [
    null,
    { ...good, ip: 'name' },
    { ...good, ip: 'fe80::1%eth0' },
    ...[-1, 1.5, 70_000, '2'].map((port) => ({ ...good, port })),
  ];
  const sender = network.start('c');
  const share = (clients: unknown[]) =>
    sender.request('b', 'api.address-clients', clients, { deadlineMs: 1000 });
  await share([{ ...good, ip: '::1' }, good]);
  for (const client of bad) await t.rejects(share([client]), { code: 'message-invalid' });
  state.holder = 'b';
  network.kill('c');
  await pass(1);
  t.strictSame([...state.tickled], [`b: ${ADDRESS}:6443 to 192.0.2.7:1`]);
});
