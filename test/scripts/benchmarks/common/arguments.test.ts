import t from 'tap';
import { parseArguments } from '../../../../scripts/benchmarks/common/arguments.ts';

const COMMANDS = [
  'scale',
  'failover applications',
  'failover disks',
  'network dns',
  'fleet',
  'fleet',
];
const PARTS = COMMANDS.map((command) => ({ command, heading: '', measure: async () => [] }));

const parse = (line: string, env = {}) => parseArguments(line.split(' '), PARTS, env);
const selected = (line: string) => parse(line).parts.map(({ command }) => command);

t.test('bench: words select parts, which keep their order', async (t) => {
  t.strictSame(selected('--quick'), COMMANDS);
  t.strictSame(selected('fleet scale'), ['scale', 'fleet', 'fleet']);
  t.strictSame(selected('failover'), ['failover applications', 'failover disks']);
  t.strictSame(selected('network failover disks'), ['failover disks', 'network dns']);
});

t.test('bench: --against runs no part that is not named', async (t) => {
  t.equal(parse('--against 0.4.0').against, '0.4.0');
  t.strictSame(selected('--against 0.4.0'), []);
  t.strictSame(selected('--against=0.4.0 scale'), ['scale']);
});

t.test('bench: an unknown release is refused with the known ones', async (t) => {
  for (const name of ['0.4', 'v0.4.0', 'constructor', '']) {
    t.throws(
      () => parse(`--against=${name}`),
      /unknown release .*; give one of 0\.2\.0, .*0\.4\.0/,
    );
  }
  t.throws(() => parse('--against'), /--against/);
});

t.test('bench: an argument without effect is refused', async (t) => {
  t.throws(() => parse('scales'), /unknown part: scales/);
  t.throws(() => parse('network disks'), /unknown part: disks/);
  t.throws(() => parse('--fast'), /--fast/);
  t.throws(() => parse('fleet --sizes=10x100'), /--sizes needs the part scale/);
  t.throws(() => parse('failover disks --rounds=3'), /--rounds needs the part failover app/);
  t.throws(() => parse('--quick --save'), /never saved/);
});

t.test('bench: --rounds takes a whole number from 1 on', async (t) => {
  t.equal(parse('failover --rounds=10').options.rounds, 10);
  for (const text of ['0', '1.5', 'ten', '']) {
    t.throws(() => parse(`failover --rounds=${text}`), /--rounds: expected a whole number/);
  }
});

t.test("bench: a peer's path comes from its option, or else from the environment", async (t) => {
  const { pathOf } = parse('--etcd=/a', { ETCD: '/b', TRAEFIK: '/c' }).options;
  t.strictSame([pathOf('etcd'), pathOf('traefik'), pathOf('coredns')], ['/a', '/c', undefined]);
});
