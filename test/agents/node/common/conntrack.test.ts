import t from 'tap';
import { deletionOf, readUdpFlow } from '../../../../agents/node/common/conntrack.ts';
import { attribute, readAttributes, readMessages } from '../../../../src/lib/linux/netlink.ts';

const port = (type: number, number: number) =>
  attribute(type, Buffer.of(number >> 8, number & 255));

type Tuple = {
  readonly addresses: readonly [string, string];
  readonly ports: readonly [number, number];
  readonly protocol?: number;
};

/** One direction of a flow as the kernel tells it; addresses in hexadecimal. */
function tuple(type: number, { addresses, ports, protocol = 17 }: Tuple): Buffer {
  const first = addresses[0].length === 8 ? 1 : 3;
  const ips = addresses.map((hex, at) => attribute(first + at, Buffer.from(hex, 'hex')));
  const parts = [attribute(1, Buffer.of(protocol)), port(2, ports[0]), port(3, ports[1])];
  const both = [attribute(1, Buffer.concat(ips), true), attribute(2, Buffer.concat(parts), true)];
  return attribute(type, Buffer.concat(both), true);
}

const FAMILY = Buffer.of(2, 0, 0, 0);
const TIMEOUT = attribute(7, Buffer.of(0, 0, 0, 30));
const ID = attribute(12, Buffer.of(1, 2, 3, 4));

t.test('conntrack: a flow of UDP is read as who sends, to whom, and who answers', async (t) => {
  const original = tuple(1, { addresses: ['0a000009', '0a000001'], ports: [5000, 30053] });
  const reply = tuple(2, { addresses: ['0af40102', '0a000009'], ports: [8080, 5000] });
  const payload = Buffer.concat([FAMILY, original, reply, TIMEOUT, ID]);
  t.strictSame(readUdpFlow({ payload }), {
    from: { ip: '10.0.0.9', port: 5000 },
    to: { ip: '10.0.0.1', port: 30053 },
    replyFrom: { ip: '10.244.1.2', port: 8080 },
  });
  t.strictSame(deletionOf({ payload }), Buffer.concat([FAMILY, original, ID]), 'that one alone');
});

t.test('conntrack: IPv6 addresses are read in their shortest form', async (t) => {
  const [here, there] = ['20010db8000000000000000000000001', 'fd000000000000000000000000000a0b'];
  const original = tuple(1, { addresses: [here, there], ports: [5000, 53] });
  const reply = tuple(2, { addresses: [there, here], ports: [53, 5000] });
  t.strictSame(readUdpFlow({ payload: Buffer.concat([FAMILY, original, reply]) }), {
    from: { ip: '2001:db8::1', port: 5000 },
    to: { ip: 'fd00::a0b', port: 53 },
    replyFrom: { ip: 'fd00::a0b', port: 53 },
  });
});

t.test('conntrack: other protocols, and what is cut short, are no flows of UDP', async (t) => {
  const ends = { addresses: ['0a000009', '0a000001'], ports: [5000, 80] } as const;
  const tcp = Buffer.concat([FAMILY, tuple(1, { ...ends, protocol: 6 }), tuple(2, ends)]);
  t.equal(readUdpFlow({ payload: tcp }), undefined);
  const udp = Buffer.concat([FAMILY, tuple(1, ends), tuple(2, ends)]);
  t.ok(readUdpFlow({ payload: udp }));
  for (let size = 0; size < udp.length; size++) {
    t.equal(readUdpFlow({ payload: udp.subarray(0, size) }), undefined, `${size} bytes`);
  }
});

t.test(
  'netlink: messages and attributes that claim more than there is end the reading',
  async (t) => {
    const header = (size: number) => Buffer.of(size, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0);
    t.strictSame(
      readMessages(Buffer.concat([header(16), header(17)])).map(({ type }) => type),
      [9],
    );
    t.strictSame(readMessages(header(3)), []);
    t.strictSame([...readAttributes(Buffer.of(2, 0, 1, 0))], []);
    t.strictSame([...readAttributes(Buffer.of(9, 0, 1, 0, 5))], []);
  },
);
