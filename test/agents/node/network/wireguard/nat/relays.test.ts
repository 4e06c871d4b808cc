import t from 'tap';
import type { Peer } from '../../../../../../agents/node/network/wireguard/decide.ts';
import type { Choice } from '../../../../../../agents/node/network/wireguard/nat/candidates.ts';
import {
  decideRelays,
  loopRules,
  rankRelays,
  relayBetween,
  transitAddress,
} from '../../../../../../agents/node/network/wireguard/nat/relays.ts';

const peerOf = (name: string, more: Partial<Peer> = {}): Peer => ({
  name,
  address: '',
  podCidrs: [],
  record: { keys: [], sending: 0 },
  isUndialable: false,
  isWorker: false,
  ...more,
});
const RANKED = rankRelays([
  peerOf('c'),
  peerOf('a', { isWorker: true }),
  peerOf('hidden', { isUndialable: true }),
  peerOf('b'),
]);

t.test('relays: both ends name the first that both reach', async (t) => {
  const site = (name: string, ...relays: string[]) => ({ name, isUndialable: true, relays });
  const b = { name: 'b', isUndialable: false, relays: undefined };
  const between = (...ends: Parameters<typeof relayBetween>[1]) => relayBetween(RANKED, ends)?.name;
  t.equal(between(site('x', 'b', 'c', 'a'), site('y', 'c', 'a')), 'c');
  t.equal(between(site('x', 'b', 'a'), site('y', 'c', 'a')), 'a', 'a worker comes last');
  t.equal(between(site('x'), site('y', 'c')), 'b', 'none in common');
  t.equal(between(site('x', 'a'), b), 'a', 'to a node that can be dialled');
  t.equal(between(site('x', 'b', 'c'), b), undefined, 'a relay is not relayed');
});

t.test('relays: the record changes when one is lost, not at a restart or a cut', async (t) => {
  const decide = (choices: Record<string, Partial<Choice>>) =>
    decideRelays(RANKED, ['b', 'c'], ({ name }) => choices[name] as Choice | undefined).join();
  const works = { kind: 'advertised', state: 'confirmed', isSettled: true } as const;
  const lost = { ...works, state: 'lost' } as const;
  t.equal(decide({}), 'b,c', 'restarted');
  t.equal(decide({ c: { ...works, isSettled: false } }), 'b,c', 'the first has answered');
  t.equal(decide({ c: works }), 'c', 'the other never did');
  t.equal(decide({ b: { ...works, state: 'silent' }, c: works }), 'b,c');
  t.equal(decide({ b: lost, c: works, a: works }), 'c,a');
  t.equal(decide({ b: { ...works, kind: 'relayed' }, c: works }), 'c');
  t.equal(decide({ b: lost, c: lost }), 'b,c', 'cut off');
});

t.test('relays: the transit address is the last of the first podCIDR', async (t) => {
  t.equal(transitAddress({ podCidrs: ['10.244.3.0/25', 'fd00::/64'] }), '10.244.3.127');
  t.equal(transitAddress({ podCidrs: ['fd00:0:0:3::/64'] }), 'fd00::3:ffff:ffff:ffff:ffff');
});

t.test('relays: a relay with a small MTU can tell a transit address so by ICMP', async (t) => {
  t.strictSame(loopRules(['10.244.3.255', 'fd00::ffff']).chains[0]?.rules, [
    'ip daddr 10.244.3.255 meta l4proto udp drop',
    'ip6 daddr fd00::ffff meta l4proto udp drop',
  ]);
});
