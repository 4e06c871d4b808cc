/** The DNS agent against the real Unbound and kernel. Run by resolver.system.test.ts. */

import { ok } from 'node:assert';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import t, { type Test } from 'tap';
import { parse } from 'yaml';
import { POD_RANGE_KIND } from '../../../../agents/common/pod-ranges.ts';
import { Daemon } from '../../../../agents/node/common/daemon.ts';
import { nodeAgent } from '../../../../agents/node/common/node-agent.ts';
import { RESOLVER_ADDRESSES } from '../../../../agents/node/common/resolver-address.ts';
import { queryDns } from '../../../../scripts/lib/dns-client.ts';
import { waitUntil } from '../../../../src/lab/wait.ts';
import { InvariantError } from '../../../../src/lib/invariant.ts';
import { runCommand } from '../../../../src/lib/linux/command.ts';
import { dnsService } from '../../../../src/resources/core/dns-service.ts';
import {
  ASSIGNMENT_CONFIG_MAP,
  OWNS_ZONE_LABEL,
} from '../../../../src/resources/networking/multicluster.ts';
import type { KubeObject } from '../../../../src/resources/types.ts';
import { podRange } from '../../../support/pod-range.ts';
import { restartsOf } from '../common/agent-deps.ts';
import { externalName, SUFFIX, service, slice } from './objects.ts';
import { ResolverRig, startUpstream } from './resolver-rig.ts';
import { KNOWN, OBJECTS, QUESTIONS, RECORDING } from './upstream/cases.ts';
import { COREFILE_RECORDING, COREFILES, corefileOf, startServers } from './upstream/corefiles.ts';

ok(process.pid === 1, 'this file changes its network: run resolver.system.test.ts');
t.setTimeout(0);
const shell = (script: string) => runCommand('sh', ['-ec', script]);
await shell(`
  mount -t tmpfs tmpfs /run
  ip link set lo up
  ip netns add peer
  ip link add eth0 type veth peer name eth0 netns peer
  ip address add 192.0.2.1/24 dev eth0
  ip link set eth0 up
  ip -n peer link set eth0 up
  ip route add 10.0.0.0/8 dev eth0`);

const server = RESOLVER_ADDRESSES.IPv4;
const WEB = service('web', ['10.96.0.21']);
const WEB_ANSWER = [`web.${SUFFIX} A`, 'NOERROR, A 10.96.0.21'] as const;

function test(name: string, body: (t: Test, rig: ResolverRig) => Promise<void>): void {
  t.test(name, { timeout: 120_000 }, async (t) => {
    const rig = new ResolverRig(t);
    rig.put(WEB);
    await rig.start();
    await rig.expect(...WEB_ANSWER);
    await body(t, rig);
  });
}

test('dns: answers equal those of CoreDNS, after updates and after a restart from files', async (t, rig) => {
  const recorded = parse(readFileSync(RECORDING, 'utf8')) as Record<string, string>;
  for (const [question, answer] of Object.entries(KNOWN)) t.not(recorded[question], answer);
  const compare = async (transport: 'udp' | 'tcp') => {
    await rig.expect(`inside.${SUFFIX} CNAME`, 'NOERROR, CNAME web');
    await rig.agent?.stop();
    const answers: Record<string, string> = {};
    for (const question of QUESTIONS) answers[question] = await rig.ask(question, { transport });
    t.strictSame(answers, { ...recorded, ...KNOWN });
  };
  rig.put(...OBJECTS);
  await compare('udp');
  process.kill(new Daemon('dns', rig.paths.runDirectory).pid() as number, 'SIGKILL');
  await rig.expect(...WEB_ANSWER, { transport: 'tcp' });
  await compare('tcp');
});

test('dns: a name that changes always has its old or its new answer', async (t, rig) => {
  const name = `db.${SUFFIX}`;
  const states = [
    [
      [service('db', ['None']), slice('db', ['10.244.0.1', '10.244.0.2'])],
      'A 10.244.0.1, A 10.244.0.2',
    ],
    [[slice('db', ['10.244.0.2', '10.244.0.3'])], 'A 10.244.0.2, A 10.244.0.3'],
    [[service('db', ['10.96.0.5'], { ports: [{ port: 1 }] })], 'A 10.96.0.5'],
    [[service('db', ['10.96.0.6'], { ports: [{ port: 1 }] })], 'A 10.96.0.6'],
    [[externalName('db', `web.${SUFFIX}`)], 'A 10.96.0.21, CNAME web'],
  ] as const;
  const [answers, codes] = [new Set<string>(), new Set<string>()];
  let isDone = false;
  let asking: Promise<void> | undefined;
  const keepAsking = async () => {
    while (!isDone) {
      answers.add(await rig.ask(`${name} A`));
      codes.add((await queryDns(`${name} AAAA`, { server })).rcode);
    }
  };
  for (const [objects, answer] of states) {
    rig.put(...objects);
    await rig.expect(`${name} A`, `NOERROR, ${answer}`);
    asking ??= keepAsking();
  }
  await rig.agent?.stop();
  isDone = true;
  await asking;
  t.strictSame(
    [...answers],
    states.map(([, answer]) => `NOERROR, ${answer}`),
  );
  t.strictSame([...codes], ['NOERROR']);
  rig.informers.remove(service('db', []));
  await rig.start();
  await rig.expect(`${name} A`, 'NXDOMAIN, with SOA');
});

test('dns: a large answer is truncated over UDP, and whole with EDNS or TCP', async (t, rig) => {
  const addresses = Array.from({ length: 60 }, (_, index) => `10.244.1.${index}`);
  rig.put(service('many', ['None']), slice('many', addresses));
  const whole = ['NOERROR', ...addresses.sort().map((ip) => `A ${ip}`)].join(', ');
  await rig.expect(`many.${SUFFIX} A`, whole, { transport: 'tcp' });
  await rig.expect(`many.${SUFFIX} A`, whole, { transport: 'edns' });
  t.ok((await queryDns(`many.${SUFFIX} A`, { server })).isTruncated);
});

test('dns: outside names follow resolv.conf, and their cache survives a new agent', async (t, rig) => {
  t.equal(await rig.ask('example.org A'), 'SERVFAIL', 'without upstreams');
  const upstream = await startUpstream(t, '127.0.0.53:53', '192.0.2.53');
  rig.setNameServers(server, '127.0.0.53');
  await rig.expect('example.org A', 'NOERROR, A 192.0.2.53');
  t.equal(await rig.ask('no.example.org A'), 'NXDOMAIN, with SOA');
  await rig.start();
  rig.put(externalName('out', 'example.org'), externalName('loop', `loop.${SUFFIX}`));
  await rig.expect(`out.${SUFFIX} A`, 'NOERROR, A 192.0.2.53, CNAME example.org');
  t.match(await rig.ask(`loop.${SUFFIX} A`), /^NXDOMAIN/);
  for (const name of ['no.example.org', `missing.${SUFFIX}`, `x.out.${SUFFIX}`])
    await rig.ask(name);
  t.strictSame(upstream.asked, ['example.org', 'no.example.org']);
});

test('dns: ConfigMaps give stub domains, hosts and upstreams, whose last answers outlive them', async (t, rig) => {
  const upstream = await startUpstream(t, '127.0.0.1:5301', '192.0.2.11');
  await startUpstream(t, '127.0.0.1:5302', '192.0.2.12');
  rig.configure('kube-dns', { stubDomains: '{"corp.test": ["127.0.0.1:5302"]}' });
  rig.configure('coredns', {
    Corefile: '. {\nforward . 127.0.0.1:5301\ncache 1\nhosts {\n192.0.2.13 nas.example\n}\n}',
  });
  rig.put(externalName('nas', 'nas.example'));
  await rig.expect('git.corp.test A', 'NOERROR, A 192.0.2.12');
  await rig.expect('nas.example A', 'NOERROR, A 192.0.2.13');
  await rig.expect(`nas.${SUFFIX} A`, 'NOERROR, A 192.0.2.13');
  await rig.expect('other.example A', 'NOERROR, A 192.0.2.11');
  upstream.isSilent = true;
  upstream.asked.length = 0;
  const stale = await waitUntil('the entry to expire', async () => {
    const answer = await rig.ask('other.example A');
    return upstream.asked.length > 0 && answer;
  });
  t.equal(stale, 'NOERROR, A 192.0.2.11');
});

test('dns: with policy sequential a server is asked only while those before it are down', async (t, rig) => {
  const site = await startUpstream(t, '127.0.0.1:5301', '192.0.2.11');
  const fallback = await startUpstream(t, '127.0.0.1:5302', '192.0.2.12');
  const closed = '127.0.0.1:5309';
  rig.configure('coredns-custom', {
    'order.override': `forward . ${closed} 127.0.0.1:5301 127.0.0.1:5302 {\npolicy sequential\n}`,
  });
  const answersFor = async (domain: string) => {
    const answers = new Set<string>();
    for (let host = 0; host < 20; host++) answers.add(await rig.ask(`h${host}.${domain} A`));
    return [...answers];
  };
  await rig.expect('first.example A', 'NOERROR, A 192.0.2.11');
  void rig.ask('lame.example A').catch(() => {});
  await waitUntil('a health check', async () => site.asked.includes('.'));
  t.strictSame(await answersFor('up.example'), ['NOERROR, A 192.0.2.11']);
  t.strictSame(fallback.asked, [], 'one slow name does not make a server count as down');

  site.isSilent = true;
  await rig.expect('second.example A', 'NOERROR, A 192.0.2.12');
  t.strictSame(await answersFor('down.example'), ['NOERROR, A 192.0.2.12']);

  site.isSilent = false;
  await rig.ask('third.example A');
  t.strictSame(await answersFor('back.example'), ['NOERROR, A 192.0.2.11']);
  t.notMatch(fallback.asked.join(), 'h19.back');
  t.strictSame(rig.events, []);
});

test('dns: a Corefile gives the answers of CoreDNS, or a warning', async (t, rig) => {
  const recorded = parse(readFileSync(COREFILE_RECORDING, 'utf8'));
  t.teardown(await startServers());
  for (const [index, [name, scenario]] of Object.entries(COREFILES).entries()) {
    const { questions, warned = {}, known = {}, warning } = scenario;
    rig.informers.events.length = 0;
    // The TTL is part of unbound.conf, so it shows that this configuration has been loaded.
    const marker = `cluster.local {\n kubernetes {\n pods verified\n ttl ${100 + index}\n }\n}`;
    rig.configure('coredns', { Corefile: `${corefileOf(scenario)}\n${marker}` });
    await waitUntil(name, async () => {
      const reply = await queryDns(WEB_ANSWER[0], { server }).catch(() => undefined);
      return reply?.ttls[0] === 100 + index;
    });
    const answers: Record<string, string> = {};
    for (const question of questions) answers[question] = await rig.ask(question);
    t.strictSame(answers, { ...recorded[name], ...warned, ...known }, name);
    for (const [question, answer] of Object.entries({ ...warned, ...known })) {
      t.not(recorded[name][question], answer, `${question} differs`);
    }
    t.match(rig.events.join('\n'), warning ?? /^$/, `${name}: the warning`);
  }
});

test('dns: coredns-custom applies, and its stub domain outlives the agent', async (t, rig) => {
  t.teardown(await startServers());
  rig.configure('coredns-custom', {
    'corp.server': 'corp.example:53 {\n forward . 127.0.0.1:5309 127.0.0.1:5302\n}',
    'upstream.override': 'forward . 127.0.0.1:5301',
  });
  await rig.expect('www.example A', 'NOERROR, A 192.0.2.1');
  await rig.agent?.stop();
  t.equal(await rig.ask('git.corp.example A'), 'NOERROR, A 10.0.0.7');
  const many = await queryDns('many.corp.example A', { server, transport: 'tcp' });
  t.equal(many.answers.length, 100, 'an answer that the server truncates over UDP');
  t.strictSame(rig.events, []);
  rig.configure('coredns-custom', {});
  await rig.start();
  const relay = new Daemon('dns-relay', rig.paths.runDirectory);
  await waitUntil('the relay to end', async () => relay.pid() === undefined);
});

test('dns: stub domains are asked directly while the relay cannot listen', async (t, rig) => {
  t.teardown(await startServers());
  const socket = createSocket('udp4');
  await once(socket.bind(10_253, '127.53.0.1'), 'listening');
  rig.configure('kube-dns', { stubDomains: '{"corp.example": ["127.0.0.1:5302"]}' });
  t.match(
    await waitUntil('the problem', async () => rig.agent?.current?.problem()),
    'relay for stub domains',
  );
  t.equal(await rig.ask('www.corp.example A'), 'NOERROR, A 10.0.0.1');
  socket.close();
  await rig.expect('git.corp.example A', 'NOERROR, A 10.0.0.7');
});

test("dns: a Service's full name needs no upstream, whatever the search domains", async (t, rig) => {
  const upstream = await startUpstream(t, '127.0.0.53:53', '192.0.2.53');
  upstream.isSilent = true;
  rig.setResolvConf('search Lan. corp.example\nnameserver 127.0.0.53\n');
  const spec = { nodeName: 'node1', dnsConfig: { searches: ['own.example', `${SUFFIX}.lan`] } };
  rig.put({ kind: 'Pod', metadata: { namespace: 'default', name: 'p' }, spec } as KubeObject);
  for (const search of ['own.example', 'lan'])
    await rig.expect(`frontend.${SUFFIX}.${search} A`, 'NXDOMAIN');
  rig.configure('coredns-custom', { 'a.override': 'rewrite name shop.example example.org' });
  rig.configure('kube-dns', { stubDomains: '{"site.example": ["127.0.0.1:5309"]}' });
  for (const name of ['shop.example', 'a.site.example'])
    await rig.expect(`${name}.lan A`, 'NXDOMAIN');
  // The host loses its search domains with its lease, and the node restarts.
  rig.setNameServers('127.0.0.53');
  rig.put(service('late', ['10.96.0.8']));
  await rig.start();
  await rig.expect(`late.${SUFFIX} A`, 'NOERROR, A 10.96.0.8');
  upstream.asked.length = 0;
  const search = `${SUFFIX} svc.cluster.local cluster.local lan corp.example own.example`;
  writeFileSync(
    `${rig.root}/pod.conf`,
    `nameserver ${server}\nsearch ${search}\noptions ndots:5\n`,
  );
  const script = `mount --bind ${rig.root}/pod.conf /etc/resolv.conf && getent ahosts late.${SUFFIX}`;
  t.match(await runCommand('unshare', ['--mount', 'sh', '-c', script]), '10.96.0.8');
  t.strictSame(
    upstream.asked.filter((name) => name.startsWith('late.')),
    [],
  );
  upstream.isSilent = false;
  await rig.expect('nas.lan A', 'NOERROR, A 192.0.2.53');
});

test('dns: a clock that is set back empties the cache', async (t, rig) => {
  const upstream = await startUpstream(t, '127.0.0.1:5301', '192.0.2.11');
  rig.configure('coredns', { Corefile: '. {\nforward . 127.0.0.1:5301\ncache 600\n}' });
  await rig.expect('example.org A', 'NOERROR, A 192.0.2.11');
  rig.clockOffsetMs = -86_400_000;
  rig.put(service('late', ['10.96.0.8']));
  await rig.expect(`late.${SUFFIX} A`, 'NOERROR, A 10.96.0.8');
  await rig.expect('example.org A', 'NOERROR, A 192.0.2.11');
  t.strictSame(upstream.asked, ['example.org', 'example.org']);
});

test('dns: the host keeps port 53, pods are answered and neighbours are not', async (t, rig) => {
  await startUpstream(t, '0.0.0.0:53', '192.0.2.53');
  const listener = createServer().listen(53);
  await once(listener, 'listening');
  t.teardown(() => void listener.close());
  const kubeDns = dnsService(['10.96.0.10']);
  rig.put(kubeDns);
  await rig.expect('kube-dns.kube-system.svc.cluster.local A', 'NOERROR, A 10.96.0.10');
  await rig.expect(...WEB_ANSWER, { server: '10.96.0.10', transport: 'tcp' });
  const askFrom = (address: string) =>
    shell(`
      ip -n peer address flush dev eth0
      ip -n peer address add ${address} dev eth0
      ip -n peer route replace default via 192.0.2.1 dev eth0 onlink
      nsenter --net=/run/netns/peer busybox nslookup -timeout=1 -type=a web.${SUFFIX} 10.96.0.10 || true`);
  t.match(await askFrom('10.244.0.9'), '10.96.0.21');
  t.match(await askFrom('192.0.2.9'), 'timed out');
  rig.put({
    ...kubeDns,
    spec: { ...kubeDns.spec, selector: { app: 'coredns' } },
  } as typeof kubeDns);
  await waitUntil(
    'a kube-dns with a selector to be left to the proxy',
    async () => !(await shell('nft list ruleset')).includes('10.96.0.10'),
  );
});

test('dns: the pods of an added range get answers', async (t, rig) => {
  await shell(`ip addr add 10.245.0.1/24 dev eth0; ip -n peer addr add 10.245.0.2/24 dev eth0
    ip -n peer route add ${server} via 10.245.0.1 src 10.245.0.2`);
  t.teardown(() =>
    shell(`ip -n peer route del ${server}; ip addr del 10.245.0.1/24 dev eth0
    ip -n peer addr del 10.245.0.2/24 dev eth0`),
  );
  rig.put(service('added', ['10.96.0.9']));
  await rig.expect(`added.${SUFFIX} A`, 'NOERROR, A 10.96.0.9');
  const ask = `ip netns exec peer timeout 1 busybox nslookup -type=a added.${SUFFIX} ${server}`;
  const isAnswered = () =>
    shell(ask).then(
      (text) => text.includes('10.96.0.9'),
      () => false,
    );
  t.notOk(await isAnswered());
  rig.informers.put(POD_RANGE_KIND, podRange('10.245.0.0/16'));
  t.ok(await waitUntil('an answer', isAnswered));
});

test('dns: IPv6 alone and another domain', async (_t, rig) => {
  rig.put(service('six', ['fd00:10:96::6']), externalName('alias', 'six.default.svc.k8s.test'));
  await rig.start({ domain: 'k8s.test', clusterCidrs: ['fd00:10:244::/56'] });
  const answer = 'NOERROR, AAAA fd00:10:96::6, CNAME six.default.svc.k8s.test';
  await rig.expect('alias.default.svc.k8s.test AAAA', answer, {
    server: RESOLVER_ADDRESSES.IPv6,
    transport: 'tcp',
  });
});

test('dns: records change while files cannot be written, and torn files are replaced', async (t, rig) => {
  const { directory, runDirectory } = rig.paths;
  mkdirSync(`${directory}/new`); // The path of the temporary file.
  rig.put(service('late', ['10.96.0.8']));
  await rig.expect(`late.${SUFFIX} A`, 'NOERROR, A 10.96.0.8');
  t.match(await waitUntil('the problem', async () => rig.agent?.current?.problem()), 'EISDIR');
  rmdirSync(`${directory}/new`);
  await rig.agent?.stop();
  await new Daemon('dns', runDirectory).stop();
  for (const file of ['unbound.conf', '0.records', 'new'])
    writeFileSync(`${directory}/${file}`, 'local-da\0\0');
  await rig.start();
  await rig.expect(`late.${SUFFIX} A`, 'NOERROR, A 10.96.0.8');
});

test('dns: a crash restarts the agent alone, which adopts Unbound', async (t, rig) => {
  await nodeAgent(rig.deps, { name: 'bystander' }, () => {}).start();
  const daemon = new Daemon('dns', rig.paths.runDirectory);
  const pid = daemon.pid();
  rig.failure = new InvariantError('a bug', {});
  rig.put(service('late', ['10.96.0.8']));
  await rig.expect(`late.${SUFFIX} A`, 'NOERROR, A 10.96.0.8');
  t.strictSame(restartsOf(rig.deps), { dns: 1, bystander: 0 });
  t.strictSame([daemon.pid(), await rig.ask(WEB_ANSWER[0])], [pid, WEB_ANSWER[1]]);
});

test('dns: with other name servers the agent stays, and removes the resolver', async (t, rig) => {
  await rig.start({ servers: ['192.0.2.53'] });
  t.strictSame(restartsOf(rig.deps), { dns: 0 });
  t.equal(new Daemon('dns', rig.paths.runDirectory).pid(), undefined);
});

test('dns: the agent knows that Unbound does not start while its port is taken', async (t, rig) => {
  t.equal(await rig.agent?.current?.isDown(), false);
  await rig.agent?.stop();
  await new Daemon('dns', rig.paths.runDirectory).stop();
  const socket = createSocket('udp4');
  t.teardown(() => void socket.close());
  await once(socket.bind(10_253, RESOLVER_ADDRESSES.IPv4), 'listening');
  await rig.start();
  // Each attempt of the supervisor runs for a moment.
  t.ok(
    await waitUntil(
      'Unbound to be down',
      async () => (await rig.agent?.current?.isDown()) || undefined,
    ),
  );
});

test('dns: an ExternalName that keeps changing is delayed, and other records are not', async (t, rig) => {
  const change = async (round: number): Promise<boolean> => {
    const [target, ip] = [`s${round}.${SUFFIX}`, `10.96.1.${round}`];
    rig.put(service(`s${round}`, [ip]), externalName('alias', target));
    await rig.expect(`${target} A`, `NOERROR, A ${ip}`);
    return (await rig.ask(`alias.${SUFFIX} A`)).endsWith(`CNAME s${round}`);
  };
  let round = 1;
  while (round < 30 && (await change(round))) round++;
  t.ok(round > 20 && round < 30, `change ${round} waits`);
  await rig.expect(`alias.${SUFFIX} A`, `NOERROR, A 10.96.1.${round}, CNAME s${round}`);
});

test('dns: clusterset.local is local while the fleet claims it, unless it is a stub domain', async (t, rig) => {
  const zone = 'default.svc.clusterset.local';
  const derived = (name: string, ips: string[], host?: string): KubeObject => {
    const plain = service(`derived-${name}-${ips[0]?.at(-1)}`, ips);
    const annotations = host ? { 'skein.io/imported-host': host } : {};
    const labels = { 'skein.io/service-import': name };
    return { ...plain, metadata: { ...plain.metadata, labels, annotations } };
  };
  await startUpstream(t, '127.0.0.61:53', '192.0.2.61');
  rig.setResolvConf('nameserver 127.0.0.61\nsearch lan\n');
  await rig.expect(`other.${zone} A`, 'NOERROR, A 192.0.2.61');
  rig.put(
    derived('web', ['10.96.1.1', 'fd00::1']),
    derived('db', ['10.96.1.2'], 'db-0.north'),
    derived('db', ['10.96.1.3'], 'db-0.south'),
    derived('db', ['10.96.1.4'], '" bad'),
    externalName('alias', `web.${zone}`),
  );
  await rig.expect(`web.${zone} AAAA`, 'NOERROR, AAAA fd00::1');
  t.match(
    await rig.ask(`theirs.${zone} A`),
    'A 192.0.2.61',
    "a tenant's label takes no other name",
  );
  const metadata = { ...ASSIGNMENT_CONFIG_MAP, labels: { [OWNS_ZONE_LABEL]: 'true' } };
  rig.put({ kind: 'ConfigMap', metadata });
  await rig.expect(`theirs.${zone} A`, 'NXDOMAIN, with SOA');
  await rig.expect(`db.${zone} A`, 'NOERROR, A 10.96.1.2, A 10.96.1.3');
  await rig.expect(`db-0.south.db.${zone} A`, 'NOERROR, A 10.96.1.3');
  t.match(await rig.ask(`_http._tcp.db.${zone} SRV`), `80 db-0.north.db.${zone}`);
  t.match(await rig.ask(`alias.${SUFFIX} A`), 'A 10.96.1.1');
  for (const name of [`other.${zone}`, `web.${zone}.lan`])
    t.match(await rig.ask(`${name} A`), /^NXDOMAIN/);
  rig.configure('kube-dns', { stubDomains: '{"clusterset.local": ["127.0.0.61"]}' });
  await rig.expect(`other.${zone} A`, 'NOERROR, A 192.0.2.61');
  await rig.expect(`web.${zone} A`, 'NOERROR, A 10.96.1.1');
});
