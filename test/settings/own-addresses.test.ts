import t from 'tap';
import type { IpFamily } from '../../src/lib/ip.ts';
import { resolveConfig } from '../../src/settings/config.ts';
import { NO_ADDRESS } from '../../src/settings/default-address.ts';
import {
  apiEndpoint,
  bindProblem,
  completeAddresses,
  keepFamily,
  meshAddresses,
  meshListenAddresses,
  missingAddresses,
} from '../../src/settings/own-addresses.ts';

const configOf = (flags: Record<string, string>) =>
  resolveConfig({ flags, environment: {} }).config;
const [PODS4, PODS6] = ['10.244.0.0/16', 'fd00:10:244::/56'];

t.test("own-addresses: the cluster's families are detected, and set the order", async (t) => {
  const detect = (family: IpFamily) => (family === 'IPv4' ? '10.0.0.9' : 'fd00::9');
  const rows = [
    [['10.0.0.1'], [PODS4], ['10.0.0.1'], []],
    [['10.0.0.1'], [PODS4, PODS6], ['10.0.0.1', 'fd00::9'], ['fd00::9']],
    [['10.0.0.1'], [PODS6], ['fd00::9', '10.0.0.1'], ['fd00::9']],
    [['fd00::1', '10.0.0.1'], [PODS4, PODS6], ['10.0.0.1', 'fd00::1'], []],
  ] as const;
  for (const [advertised, cidrs, nodeAddresses, detectedAddresses] of rows) {
    t.strictSame(completeAddresses(advertised, cidrs, detect), {
      nodeAddresses,
      detectedAddresses,
    });
  }
  t.strictSame(
    completeAddresses(['10.0.0.1'], [PODS4, PODS6], (family) => NO_ADDRESS[family]),
    { nodeAddresses: ['10.0.0.1'], detectedAddresses: ['::1'] },
    'a missing address is awaited, not announced',
  );
  t.match(missingAddresses({ nodeAddresses: ['10.0.0.1'], detectedAddresses: ['::1'] }), [
    /has no IPv6 address/,
  ]);
  t.strictSame(missingAddresses(completeAddresses(['10.0.0.1'], [PODS6], detect)), []);
});

t.test('own-addresses: IPv6 is listened on only where it is used', async (t) => {
  const listened = (flags: Record<string, string>) => meshListenAddresses(configOf(flags));
  t.strictSame(listened({ advertiseAddress: '10.0.0.1' }), ['/ip4/0.0.0.0/tcp/7946']);
  t.strictSame(listened({ advertiseAddress: '10.0.0.1,fd00::1' }), [
    '/ip4/0.0.0.0/tcp/7946',
    '/ip6/::/tcp/7946',
  ]);
  t.strictSame(listened({ advertiseAddress: 'fd00::1', bindAddress: 'fd00::1' }), [
    '/ip6/fd00::1/tcp/7946',
  ]);
});

t.test('own-addresses: IPv6 is canonical, and in brackets before a port', async (t) => {
  const config = configOf({
    advertiseAddress: 'FD00:0::1, 10.0.0.1',
    peers: 'fd00::2,[fd00::3],[fd00::4]:7000',
  });
  t.equal(apiEndpoint(config), '[fd00::1]:6443');
  t.strictSame(meshAddresses(config), ['/ip6/fd00::1/tcp/7946', '/ip4/10.0.0.1/tcp/7946']);
  t.strictSame(config.peers, [
    '/ip6/fd00::2/tcp/7946',
    '/ip6/fd00::3/tcp/7946',
    '/ip6/fd00::4/tcp/7000',
  ]);
  for (const peers of ['[fd00::2', '[fd00::2]:0', '[a:b]:1', '[name]:1', 'fe80::1%eth0']) {
    t.throws(() => configOf({ peers }), { message: /^--peers: expected host/ }, peers);
  }
});

t.test('own addresses: an IPv4 node does not move to IPv6 that comes up first', async (t) => {
  t.equal(keepFamily('2001:db8::5', '10.0.0.5:6443'), '127.0.0.1');
  t.equal(keepFamily('10.0.0.6', '10.0.0.5:6443'), '10.0.0.6');
  t.equal(keepFamily('2001:db8::6', '[2001:db8::5]:6443'), '2001:db8::6');
  t.equal(keepFamily('2001:db8::5', undefined), '2001:db8::5');
});

t.test('own addresses: --bind-address is warned of behind NAT only', async (t) => {
  const problem = (flags: Record<string, string>, isBehindNat: boolean) =>
    bindProblem(configOf(flags), () => isBehindNat);
  t.match(problem({ bindAddress: '10.0.0.5' }, true), /only on 10\.0\.0\.5.*remove --bind-address/);
  t.equal(problem({ bindAddress: '10.0.0.5' }, false), undefined);
  t.equal(problem({}, true), undefined);
  for (const bindAddress of ['0.0.0.0', '::']) t.equal(problem({ bindAddress }, true), undefined);
});
