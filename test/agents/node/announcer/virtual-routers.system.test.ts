/** Pool addresses of both families on a real link. Between the syncs no Skein process runs. */

import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { Daemon } from '../../../../agents/node/common/daemon.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { joinHostPort } from '../../../../src/lib/ip.ts';
import { HOSTS, POOL_ADDRESSES, TestLink } from './test-link.ts';

t.setTimeout(0);
const link = new TestLink();
const { spaces } = link;
t.teardown(() => link.end());
await link.start();

const answers = () => Promise.all(POOL_ADDRESSES.map((address) => link.answering(address)));
const moved = (former: string) =>
  Promise.all(POOL_ADDRESSES.map((ip) => link.untilMoved(ip, former)));
const addressesOn = (host: string) => spaces.ip(host, 'address show eth0');
const logOf = (host: string) => readFile(`${link.directory}/${host}/log`, 'utf8');
const until = (what: string, probe: () => Promise<boolean>) =>
  waitUntil(what, probe, { deadlineMs: 15_000 });
const standsBy = (host: string) =>
  until(`${host} to be a backup`, async () => {
    const lines = (await logOf(host)).split('\n');
    return POOL_ADDRESSES.every((ip) =>
      lines.findLast((line) => line.includes(`(${ip}) Entering`))?.includes('BACKUP'),
    );
  });

await t.test('announcer: one of three candidates answers', async (t) => {
  for (const host of HOSTS) t.equal(await link.sync(host, POOL_ADDRESSES), '');
  await link.untilOwner('a');
  t.match(await addressesOn('a'), /200\/32 scope global skein-lb/);
  t.match(await addressesOn('a'), /200\/128 scope global .*deprecated/);
});

await t.test('announcer: a host finds the addresses that other machines have now', async (t) => {
  const spare = ['192.0.2.201', '2001:db8::201'];
  const urlOf = (path: string) => new URL(`../../../../${path}`, import.meta.url);
  const script = `
    const { answeredByOthers } = await import('${urlOf('agents/node/announcer/host.ts')}');
    const { systemClock } = await import('${urlOf('src/lib/clock.ts')}');
    const keepAlive = setInterval(() => {}, 1000);
    console.log(JSON.stringify(await answeredByOthers(process.argv.slice(1), [], systemClock)));
    clearInterval(keepAlive);`;
  const seenBy = async (host: string) =>
    JSON.parse(
      await spaces.run(host, [process.execPath, '-e', script, ...POOL_ADDRESSES, ...spare]),
    );
  const foreign = ['192.0.2.200', ...spare];
  for (const ip of foreign) await spaces.ip('client', `address add ${ip} dev eth0`);
  t.strictSame(await seenBy('a'), foreign, 'also an IPv4 address that it holds itself');
  for (const ip of foreign) await spaces.ip('client', `address flush to ${ip}`);
  t.strictSame(await Promise.all(['a', 'b'].map(seenBy)), [[], POOL_ADDRESSES]);
});

await t.test('announcer: only the ports of the Service are open at the address', async (t) => {
  const serve = `for (const port of [80, 81, 82]) http.createServer((_, r) => r.end('open')).listen(port, console.log)`;
  await once(spaces.start('a', [process.execPath, '-e', serve]).stdout ?? process.stdin, 'data');
  const get = (ip: string, port: number) =>
    spaces
      .run('client', [
        'curl',
        '-s',
        '--noproxy',
        '*',
        '--connect-timeout',
        '0.5',
        joinHostPort(ip, port),
      ])
      .catch(() => 'closed');
  const both = (port: number) => Promise.all(POOL_ADDRESSES.map((ip) => get(ip, port)));
  t.equal(await get('192.0.2.1', 81), 'open');
  t.same(await both(81), ['closed', 'closed'], 'a listener of the host');
  t.same(await both(80), ['closed', 'closed'], 'one at the port of a Service without backends');
  const nat = `table inet proxy { chain pre { type nat hook prerouting priority -100;
    tcp dport { 80, 30000 } dnat ip to 192.0.2.1:82; tcp dport { 80, 30000 } dnat ip6 to [2001:db8::1]:82; }; }`;
  await spaces.run('a', ['nft', nat]);
  t.same(await both(80), ['open', 'open']);
  t.same(await both(30_000), ['closed', 'closed'], 'a node port');
  await spaces.ip('client', 'neighbour flush all');
});

await t.test('announcer: a restart and changes of other addresses move nothing', async (t) => {
  const pids = link.pids('a');
  const more = [201, 202, 203, 204].map((n) => [...POOL_ADDRESSES, `192.0.2.${n}`]);
  t.equal(await link.sync('a', ...more), '');
  await link.untilOwner('a', ['192.0.2.204']);
  t.match(
    await link.sync('a', [...POOL_ADDRESSES, '192.0.2.1']),
    /192.0.2.1 is an address of this host/,
  );
  t.notMatch(await addressesOn('a'), /192.0.2.20[1-4]/);
  t.same(link.pids('a'), pids);
  t.notMatch(await logOf('b'), /MASTER/);
});

await t.test(
  'announcer: VRRP of neighbours and pods, with the same ids, moves nothing',
  async (t) => {
    const ours = await readFile(`${link.directory}/a/keepalived.conf`, 'utf8');
    const higher = ours.replaceAll('nopreempt', '').replaceAll(/ priority \d+/g, ' priority 254');
    const configs = {
      client: higher.replaceAll(/mcast_dst_ip.*/g, '').replaceAll('200/', '99/'),
      // A pod of the owner: IPv4 by unicast to its node, IPv6 to the same group.
      pod: higher.replace(/mcast_dst_ip 224.*/, 'unicast_peer {\n192.0.2.1\n}'),
    };
    await spaces.ip(
      'a',
      `link add name pod up type veth peer eth0 netns ${await spaces.add('pod')}`,
    );
    await spaces.ip('a', 'address add 10.244.0.1/24 dev pod');
    await spaces.ip('pod', 'address add 10.244.0.2/24 dev eth0');
    await spaces.ip('pod', 'address add fe80::2/64 dev eth0 nodad');
    await spaces.ip('pod', 'link set eth0 up');
    await spaces.ip('pod', 'route add default via 10.244.0.1');
    await Promise.all(
      Object.entries(configs).map(async ([machine, config]) => {
        const path = `${link.directory}/a/${machine}`;
        await writeFile(path, config);
        const files = ['-f', path, '-p', `${path}.1`, '-r', `${path}.2`];
        const other = spaces.start(machine, ['keepalived', '-nPG', ...files]);
        await until(`the ${machine} to be master`, async () =>
          /\/32 .*\/128 /s.test(await addressesOn(machine)),
        );
        t.same(await answers(), [['a'], ['a']], machine);
        other.kill();
        await once(other, 'exit');
      }),
    );
  },
);

await t.test(
  'announcer: a silent owner is replaced, and one remains after the partition',
  async (t) => {
    await link.remember('a');
    await link.port('a', 'nomaster');
    t.same(await moved('a'), ['b', 'b']);
    t.same(await answers(), [['b'], ['b']]);
    await link.port('a', 'master hub up');
    t.same(await moved('b'), ['a', 'a']);
    await link.untilOwner('a');
  },
);

await t.test('announcer: a cut link moves the address, and its return does not', async (t) => {
  await link.port('a', 'down');
  t.same(await moved('a'), ['b', 'b']);
  await link.port('a', 'master hub up');
  await standsBy('a');
  t.same(await answers(), [['b'], ['b']]);
});

await t.test(
  'announcer: a frozen keepalived loses its lease; a killed one comes back',
  async (t) => {
    const pids = link.pids('b');
    for (const pid of pids) process.kill(pid, 'SIGSTOP');
    t.same(await moved('b'), ['a', 'a']);
    t.match(await addressesOn('b'), /200\/32.*200\/128/s, 'the addresses are still on the device');
    t.same(await answers(), [['a'], ['a']]);
    for (const pid of pids) process.kill(pid, 'SIGKILL');
    await standsBy('b');
    t.notMatch(await addressesOn('b'), /200\//);
  },
);

await t.test('announcer: a node that withdraws hands over and leaves nothing', async (t) => {
  t.equal(await link.sync('a', []), '');
  t.same(await moved('a'), ['b', 'b']);
  t.notMatch(await addressesOn('a'), /200\//);
  t.notMatch(await spaces.run('a', ['nft', 'list tables']), /skein/);
  t.equal(new Daemon('a', link.directory).pid(), undefined);
});

await t.test(
  'announcer: 300 addresses a family, beyond the 255 router ids, have one owner each',
  async (t) => {
    const many = Array.from({ length: 300 }, (_, n) => [
      `198.18.${n >> 8}.${n % 256}`,
      `2001:db8::1:${n.toString(16)}`,
    ]).flat();
    for (const host of ['b', 'c']) t.equal(await link.sync(host, many), '');
    await until('600 owned addresses', async () => {
      const owned =
        `${await addressesOn('b')}${await addressesOn('c')}`.match(/\S+\/(32|128) /g) ?? [];
      return owned.length === 600 && new Set(owned).size === 600;
    });
    await link.untilOwner('b', many.slice(-2));
  },
);
