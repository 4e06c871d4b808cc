import { mkdir, readdir, stat, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import type { HostPort, PodNetworkTarget } from '../../../../agents/node/common/pod-attachment.ts';
import { AttachmentFiles } from '../../../../agents/node/network/attachments.ts';
import type { CniConfig } from '../../../../agents/node/network/cni.ts';
import { LastAddresses } from '../../../../agents/node/network/last-addresses.ts';
import { createPodNetwork } from '../../../../agents/node/network/pod-network.ts';
import { repairReservations } from '../../../../agents/node/network/reservations.ts';
import { SkeinError } from '../../../../src/lib/errors.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { testdir } from '../../../support/testdir.ts';

const CONFIG: CniConfig = {
  cniVersion: '1.0.0',
  name: 'net',
  plugins: [{ type: 'ptp', ipam: { type: 'host-local' } }],
};
const PORT: HostPort = { containerPort: 80, hostPort: 8080, protocol: 'TCP' };
const { signal } = new AbortController();

const target = (containerId: string, more: Partial<PodNetworkTarget> = {}): PodNetworkTarget => ({
  podUid: `uid of ${containerId}`,
  namespace: 'default',
  name: 'web',
  containerId,
  netnsPath: '/run/netns/x',
  hostPorts: [],
  ...more,
});

/** A CNI whose plugins refuse what real ones refuse: a second ADD of a container that was not deleted. */
function world(t: Test) {
  const stateDir = testdir(t);
  const calls: string[] = [];
  const held = new Map<string, string>();
  const fault = { add: undefined as Error | undefined, del: undefined as Error | undefined };
  const hooks = { duringDel: async () => {} };
  let next = 2;
  const missing = new Set<string>();
  /** The address in the result that each DEL was told. */
  const results: (string | undefined)[] = [];
  const open = () =>
    createPodNetwork({
      cni: {
        has: async (type) => !missing.has(type),
        async add(config, { containerId, args: { IP: asked } }) {
          const types = config.plugins.map(({ type }) => type).join(',');
          calls.push(`add ${containerId} ${types}${asked === undefined ? '' : ` asking ${asked}`}`);
          if (held.has(containerId)) throw new SkeinError('network-failed', 'duplicate allocation');
          if (asked !== undefined && [...held.values()].includes(asked)) {
            throw new SkeinError('network-failed', 'the address is taken');
          }
          held.set(containerId, asked ?? `10.244.0.${next++}`);
          if (fault.add) throw fault.add;
          return { ips: [{ address: `${held.get(containerId)}/24` }] };
        },
        async del(_config, { containerId, netnsPath, result }) {
          calls.push(`del ${containerId} ${netnsPath}`);
          results.push(result?.ips?.[0]?.address);
          if (fault.del) throw fault.del;
          held.delete(containerId);
          await hooks.duringDel();
        },
      },
      config: async () => CONFIG,
      directories: { confDir: '/etc/cni/net.d', binDirs: ['/opt/cni/bin'] },
      publish: async ({ containerId, namespace, name }, ip, ports) => {
        calls.push(
          `publish ${containerId} of ${namespace}/${name} ${ip} ${ports.map(({ hostPort }) => hostPort).join(',')}`,
        );
      },
      stateDir,
      log: silentLogger,
    });
  return { open, calls, results, held, fault, hooks, missing, stateDir };
}

t.test(
  'pod-network: attaching again answers the same addresses, also in a new process',
  async (t) => {
    const { open, calls } = world(t);
    const first = await open().attach(target('c1'), signal);
    t.strictSame(first, { ips: ['10.244.0.2'] });
    t.strictSame(await open().attach(target('c1'), signal), first);
    t.strictSame(calls, ['add c1 ptp']);
  },
);

t.test('pod-network: detaching twice, or what was never attached, is no error', async (t) => {
  const { open, held, calls, stateDir } = world(t);
  const network = open();
  await network.attach(target('c1', { hostPorts: [PORT] }), signal);
  await network.detach(target('c1'), signal);
  await network.detach(target('c1'), signal);
  await network.detach(target('c9'), signal);
  t.equal(held.size, 0);
  t.strictSame(calls, [
    'add c1 ptp',
    'publish c1 of default/web 10.244.0.2 8080',
    'publish c1 of default/web  ',
    'del c1 /run/netns/x',
  ]);
  t.strictSame(await readdir(`${stateDir}/attachments`), []);
});

t.test('pod-network: a listing that outlasts a DEL lacks the released IPs', async (t) => {
  const { open, hooks } = world(t);
  const network = open();
  await network.attach(target('c1'), signal);
  const [read, detached] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const { all } = AttachmentFiles.prototype;
  t.capture(AttachmentFiles.prototype, 'all', async function (this: AttachmentFiles) {
    const found = await all.call(this);
    read.resolve();
    await detached.promise;
    return found;
  });
  let listing: ReturnType<typeof network.attached> | undefined;
  hooks.duringDel = () => {
    listing = network.attached();
    return read.promise;
  };
  await network.detach(target('c1'), signal);
  detached.resolve();
  t.strictSame((await listing)?.get('c1')?.ips, [], 'or the repair would reserve them again');
});

t.test('pod-network: DEL is told the result of ADD, also by a later process', async (t) => {
  const { open, results } = world(t);
  await open().attach(target('c1'), signal);
  await open().detach(target('c1'), signal);
  t.strictSame(results, ['10.244.0.2/24']);
});

t.test('pod-network: an attachment that is given up under way leaves nothing either', async (t) => {
  const { open, held, calls, stateDir } = world(t);
  const network = open();
  const attaching = network.attach(target('c1', { hostPorts: [PORT] }), signal);
  await network.detach(target('c1'), signal);
  await attaching;
  t.equal(held.size, 0);
  t.equal(
    calls.filter((call) => call.startsWith('publish')).at(-1),
    'publish c1 of default/web  ',
    'no port',
  );
  t.strictSame(await readdir(`${stateDir}/attachments`), []);
});

t.test('pod-network: an ADD that fails is taken back at once', async (t) => {
  const { open, held, fault, stateDir } = world(t);
  const network = open();
  fault.add = new SkeinError('network-failed', 'no more addresses');
  await t.rejects(network.attach(target('c1'), signal), { message: 'no more addresses' });
  t.equal(held.size, 0, 'nothing leaks');
  t.strictSame(await readdir(`${stateDir}/attachments`), []);
  fault.add = undefined;
  t.strictSame(await network.attach(target('c1'), signal), { ips: ['10.244.0.3'] });
});

t.test(
  'pod-network: an ADD that was cut short by a crash is taken back before the next',
  async (t) => {
    const { open, calls, fault } = world(t);
    fault.add = new Error('killed');
    fault.del = new Error('killed too');
    await t.rejects(open().attach(target('c1'), signal));
    fault.add = undefined;
    fault.del = undefined;
    t.strictSame(await open().attach(target('c1'), signal), { ips: ['10.244.0.3'] });
    t.strictSame(calls, ['add c1 ptp', 'del c1 /run/netns/x', 'del c1 /run/netns/x', 'add c1 ptp']);
  },
);

t.test('pod-network: a release that fails is tried again', async (t) => {
  const { open, held, fault } = world(t);
  const network = open();
  await network.attach(target('c1'), signal);
  fault.del = new Error('busy');
  await t.rejects(network.detach(target('c1'), signal), { message: 'busy' });
  t.equal(held.size, 1);
  fault.del = undefined;
  await network.detach(target('c1'), signal);
  t.equal(held.size, 0);
});

t.test('pod-network: a new process publishes the host ports of pods that run', async (t) => {
  const { open, calls } = world(t);
  await open().attach(target('c1', { hostPorts: [PORT] }), signal);
  await open().attach(target('c2'), signal);
  calls.length = 0;
  await open().restore();
  t.strictSame(calls, ['publish c1 of default/web 10.244.0.2 8080']);
});

t.test('pod-network: what belongs to no living container is released', async (t) => {
  const { open, held, fault } = world(t);
  const network = open();
  for (const id of ['c1', 'c2', 'c3']) await network.attach(target(id), signal);
  await network.collect(new Set(['c2']), signal);
  t.strictSame([...held.keys()], ['c2']);
  fault.del = new Error('busy');
  await t.rejects(network.collect(new Set(), signal), { message: 'busy' });
});

t.test('pod-network: limits of bandwidth are one more plugin', async (t) => {
  const { open, calls, missing } = world(t);
  await open().attach(target('c1', { bandwidth: { ingressBits: 1000 } }), signal);
  t.strictSame(calls, ['add c1 ptp,bandwidth']);
  missing.add('bandwidth');
  const without = await open().attach(target('c2', { bandwidth: { egressBits: 1 } }), signal);
  t.match(without, { unshaped: true }, 'without it the pod runs all the same');
  t.equal(calls.at(-1), 'add c2 ptp');
});

t.test('pod-network: a result without an address is a failure that leaves nothing', async (t) => {
  const { held } = world(t);
  const network = createPodNetwork({
    cni: { has: async () => true, add: async () => ({}), del: async () => {} },
    config: async () => CONFIG,
    publish: async () => {},
    stateDir: testdir(t),
    log: silentLogger,
  });
  await t.rejects(network.attach(target('c1'), signal), {
    code: 'network-failed',
    message: /"net" gave the pod no address/,
  });
  t.equal(held.size, 0);
});

t.test('pod-network: one unreadable file keeps no node down', async (t) => {
  const { open, calls, stateDir } = world(t);
  await mkdir(`${stateDir}/attachments`, { recursive: true });
  await writeFile(`${stateDir}/attachments/c1.json`, '{"ips":');
  const network = open();
  await network.restore();
  await network.attach(target('c2', { hostPorts: [PORT] }), signal);
  t.strictSame(calls.slice(-1), ['publish c2 of default/web 10.244.0.2 8080']);
  const { mode } = await stat(`${stateDir}/attachments/c2.json`);
  t.equal(mode & 0o777, 0o600);
});

t.test('attachments: a file is read once for all listings, and again after a write', async (t) => {
  const files = new AttachmentFiles(testdir(t, {}), silentLogger);
  const pending = { config: CONFIG, ips: [], hostPorts: [], args: {} };
  await files.write('c1', pending);
  const first = (await files.all()).get('c1');
  t.equal((await files.all()).get('c1'), first);
  await files.write('c1', { ...pending, ips: ['10.244.0.2'] });
  t.strictSame((await files.all()).get('c1')?.ips, ['10.244.0.2']);
});

t.test('pod-network: a pod whose sandbox is made anew has its address again', async (t) => {
  const { open, calls } = world(t);
  const podUid = 'u1';
  await open().attach(target('c1', { podUid }), signal);
  await open().attach(target('c2'), signal);
  // The machine rebooted: what was is taken down, and made again.
  const network = open();
  await network.detach(target('c1', { podUid, netnsPath: '' }), signal);
  t.strictSame(await network.attach(target('c3', { podUid }), signal), { ips: ['10.244.0.2'] });
  t.equal(calls.at(-1), 'add c3 ptp asking 10.244.0.2');
});

t.test('pod-network: a former address that is taken is no reason to fail', async (t) => {
  const { open, held } = world(t);
  const podUid = 'u1';
  const network = open();
  await network.attach(target('c1', { podUid }), signal);
  t.strictSame(await network.attach(target('c2', { podUid }), signal), { ips: ['10.244.0.3'] });
  t.strictSame([...held.keys()], ['c1', 'c2']);
});

t.test('last-addresses: the latest pods are remembered, the oldest forgotten', async (t) => {
  const path = `${testdir(t)}/state/addresses.json`;
  const book = new LastAddresses(path);
  t.strictSame(await book.of('u0'), []);
  await Promise.all(
    Array.from({ length: 300 }, (_, pod) => book.remember(`u${pod}`, [`10.0.${pod % 250}.1`])),
  );
  const again = new LastAddresses(path);
  t.strictSame(await again.of('u299'), ['10.0.49.1']);
  t.strictSame(await again.of('u43'), []);
  t.strictSame(await again.of('u44'), ['10.0.44.1']);
  await writeFile(path, '{"u1": 7, ');
  t.strictSame(await new LastAddresses(path).of('u1'), [], 'a damaged book is an empty one');
});

const addedByRuntime = (address: string) => ({ byRuntime: { result: { ips: [{ address }] } } });

t.test("pod-network: the runtime's ADD is stored, and not repeated", async (t) => {
  const { open, calls, results } = world(t);
  const network = open();
  const sandbox = target('a', addedByRuntime('10.244.0.9/24'));
  t.same(await network.attach(sandbox, signal), { ips: ['10.244.0.9'] });
  t.same(calls, []);
  await open().detach(sandbox, signal);
  t.same(results, ['10.244.0.9/24']);
});

t.test("pod-network: the runtime's ADD is redone if the pod needs more", async (t) => {
  const { open, calls } = world(t);
  const network = open();
  const attach = async (id: string, more: Partial<PodNetworkTarget>) => {
    calls.length = 0;
    const { ips } = await network.attach(target(id, more), signal);
    return [ips[0], ...calls];
  };
  await attach('old', { podUid: 'same', ...addedByRuntime('10.244.0.9/24') });
  await network.detach(target('old'), signal);
  t.same(await attach('new', { podUid: 'same', ...addedByRuntime('10.244.0.10/24') }), [
    '10.244.0.9',
    'del new /run/netns/x',
    'add new ptp asking 10.244.0.9',
  ]);
  const shaped = { bandwidth: { egressBits: 8_000 }, ...addedByRuntime('10.244.0.11/24') };
  t.match(await attach('slow', shaped), [/./, /^del slow/, 'add slow ptp,bandwidth']);
  const fixed = { ...shaped, byRuntime: { ...shaped.byRuntime, isFixed: true } };
  t.same(await attach('gvisor', { ...fixed, podUid: 'same' }), ['10.244.0.11']);
  t.match(await attach('adopted', { byRuntime: {} }), [/./, /^del adopted/, 'add adopted ptp']);
});

t.test("pod-network: an address is no leak while the runtime's ADD is expected", async (t) => {
  const { open, stateDir } = world(t);
  const network = open();
  await writeFile(`${stateDir}/10.244.0.9`, 'unknown\r\neth0');
  const repair = () =>
    repairReservations(
      stateDir,
      () => network.attached(),
      () => network.isExpecting(),
    );
  {
    using expected = await network.expect();
    t.match(expected.network, { name: CONFIG.name, confDir: '/etc/cni/net.d' });
    t.same((await repair()).remove, []);
  }
  t.same((await repair()).remove, ['10.244.0.9']);
});
