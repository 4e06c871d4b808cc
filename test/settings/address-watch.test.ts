import { EventEmitter } from 'node:events';
import type { NetworkInterfaceInfo } from 'node:os';
import t from 'tap';
import { chooseIpv4, watchAddress } from '../../src/settings/default-address.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

/** A machine that announced `announced`, and has other addresses now. */
function machine(announced: string, ...first: string[]) {
  const clock = new VirtualClock();
  const moves: string[] = [];
  let addresses = first;
  const interfaces = () => ({
    eth0: addresses.map((address) => ({ address, family: 'IPv4' }) as NetworkInterfaceInfo),
  });
  const choose = () => chooseIpv4('', interfaces());
  const links = new EventEmitter();
  const stop = watchAddress({ clock, links, interfaces, choose }, announced, (to) =>
    moves.push(to),
  );
  const has = (...now: string[]) => {
    if (addresses.some((address) => !now.includes(address))) links.emit('lost');
    addresses = now;
    return { for: (seconds: number) => clock.advance(seconds * 1000) };
  };
  return { clock, moves, has, stop };
}

t.test('address: a new one in place of the old is reported once, when it is stable', async (t) => {
  const { clock, moves, has } = machine('10.0.0.5', '10.0.0.5');
  has('10.0.0.5').for(60);
  has('10.0.0.7', '10.0.0.5').for(60);
  has().for(60);
  has('10.0.0.5').for(60);
  t.strictSame(moves, [], 'neither another one beside it nor a network that was away');
  has('10.0.0.8').for(2);
  has('10.0.0.9').for(3);
  t.strictSame(moves, [], 'not while it changes');
  has('10.0.0.9').for(60);
  t.strictSame(moves, ['10.0.0.9']);
  t.equal(clock.msToNext(), undefined, 'nothing is left to watch');
});

t.test(
  'address: it is rarely checked while it is there, and at once when it is lost',
  async (t) => {
    const { clock, moves, has } = machine('10.0.0.5', '10.0.0.5');
    clock.advance(3000);
    t.equal(clock.msToNext(), 60_000);
    has('10.0.0.8').for(4);
    t.strictSame(moves, ['10.0.0.8']);
  },
);

t.test('address: a machine that started without a network gets one', async (t) => {
  const { clock, moves, has, stop } = machine('127.0.0.1');
  has().for(60);
  t.strictSame(moves, []);
  has('10.0.0.5').for(9);
  t.strictSame(moves, ['10.0.0.5']);
  const other = machine('10.0.0.5', '10.0.0.5');
  other.stop();
  t.equal(other.clock.msToNext(), undefined);
  stop();
  t.equal(clock.msToNext(), undefined);
});
