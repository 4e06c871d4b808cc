import t from 'tap';
import { until } from '../support/until.ts';
import { admit, lossesOf, NatNetwork, pass, pathOf, untilLinked } from './nat-network.ts';

t.test('nat: hosts behind one router have a direct link', async (t) => {
  const network = new NatNetwork(t);
  const router = network.router();
  const [hub, a, b] = [
    await network.host(),
    await network.host(router),
    await network.host(router),
  ];
  admit([hub, a, b]);
  await Promise.all([untilLinked(a, b), untilLinked(a, hub)]);
  t.strictSame([pathOf(a, b)?.behindNat, pathOf(a, hub)?.behindNat], [false, true]);
});

t.test('nat: a host behind one-to-one NAT learns that it can be dialled', async (t) => {
  const network = new NatNetwork(t);
  const [hub, host] = [
    await network.host(),
    await network.host(network.router({ forwards: true })),
  ];
  // The hub does not know where to dial, so that the verdict comes from its dial back.
  hub.node.admit(new Map([[host.node.self, []]]));
  host.node.admit(new Map([[hub.node.self, hub.node.addresses()]]));
  await until(() => pathOf(host, hub)?.canDialUs !== undefined);
  t.match(pathOf(host, hub), { behindNat: true, canDialUs: true, dialledBy: 'self' });
  t.strictSame(lossesOf(hub, host), []);
});

t.test('nat: a dial that began during a cut is not taken for the dial back', async (t) => {
  const network = new NatNetwork(t);
  const [hub, host] = [
    await network.host(),
    await network.host(network.router({ forwards: true })),
  ];
  const mend = network.cut(host);
  hub.node.admit(new Map([[host.node.self, host.node.addresses()]]));
  await until(() => network.dials > 0);
  mend();
  host.node.admit(new Map([[hub.node.self, hub.node.addresses()]]));
  await until(() => pathOf(host, hub)?.canDialUs !== undefined);
  t.equal(pathOf(host, hub)?.canDialUs, true);
});

t.test('nat: a dial through a relay does not show that a host can be dialled', async (t) => {
  const network = new NatNetwork(t);
  const [hub, other] = [await network.host(), await network.host()];
  // It leaves the search for a relay to the other end.
  const limits = { relayAfterMs: 60_000, relayHeadStartMs: 60_000, relayRetryMaxMs: 300 };
  const host = await network.host(network.router(), { limits });
  const mend = network.cut(host, other);
  admit([hub, other, host]);
  await untilLinked(host, other, hub);
  mend();
  await until(() => pathOf(host, other)?.canDialUs !== undefined);
  t.match(pathOf(host, other), { behindNat: true, canDialUs: false });
});

t.test('nat: a new outer address does not disconnect a host from a reachable one', async (t) => {
  const network = new NatNetwork(t);
  const [hub, a, b] = [
    await network.host(),
    await network.host(network.router()),
    await network.host(network.router()),
  ];
  admit([hub, a, b]);
  await untilLinked(a, b, hub);
  for (let change = 0; change < 3; change++) {
    network.readdress(a);
    await until(() => pathOf(hub, a)?.address === a.router?.outer);
    await until(() => pathOf(a, hub)?.seenAs === a.router?.outer);
    b.node.serve(`node.ping${change}`, async () => true);
    const ping = () => a.node.request(b.node.self, `node.ping${change}`, null, { deadlineMs: 500 });
    await until(() => ping().then(Boolean, () => false));
  }
  t.strictSame(lossesOf(hub), []);
  t.notOk(lossesOf(a).some(({ peer }) => peer === hub.node.self));
});

t.test('nat: a link of 150 ms outlasts three losses of the same packet', async (t) => {
  const network = new NatNetwork(t);
  const [hub, far] = [await network.host(), await network.host(network.router({ delayMs: 75 }))];
  hub.node.handle('/skein/held/1', () => {});
  admit([hub, far]);
  await until(() => [pathOf(hub, far), pathOf(far, hub)].every((path) => path?.roundTripMs));
  const stream = await far.node.openStream(hub.node.self, '/skein/held/1', { deadlineMs: 5000 });
  await network.stall(far, 2600);
  await pass(2000);
  t.strictSame([lossesOf(hub, far), stream.closed.aborted], [[], false]);
});

t.test('nat: a host that was cut off for longer than every backoff returns', async (t) => {
  const network = new NatNetwork(t);
  const limits = { redialMaxMs: 300, relayRetryMaxMs: 300, dialAddressMs: 500 };
  const start = (isHidden: boolean) =>
    network.host(isHidden ? network.router() : undefined, { limits });
  const [hub, a, b] = [await start(false), await start(true), await start(true)];
  admit([hub, a, b]);
  await untilLinked(a, b, hub);
  const mend = network.cut(a);
  await until(() => a.node.paths().length === 0 && pathOf(b, a) === undefined);
  await pass(2000);
  network.readdress(a);
  mend();
  await untilLinked(a, b, hub);
  t.strictSame(
    lossesOf(hub, b).map(({ peer }) => peer),
    [a.node.self, a.node.self],
  );
});

t.test('nat: an idle cluster without NAT dials nothing and finds no NAT', async (t) => {
  const network = new NatNetwork(t);
  const limits = { relayAfterMs: 1000, relayRetryMaxMs: 200 };
  const hosts = await Promise.all([1, 2, 3].map(() => network.host(undefined, { limits })));
  admit(hosts);
  await until(() => hosts.every(({ node }) => node.paths().length === 2));
  await pass(500);
  const { dials } = network;
  await pass(1500);
  t.equal(network.dials, dials);
  t.notOk(hosts.flatMap(({ node }) => node.paths()).some((path) => path.behindNat || path.via));
});
