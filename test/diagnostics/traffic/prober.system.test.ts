/** Probes and the reading of firewalls, against the kernel of a network namespace. */

import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { networkInterfaces } from 'node:os';
import t from 'tap';
import { forwardAdmission } from '../../../agents/node/proxy/foreign-rules.ts';
import { openProxyKernel } from '../../../agents/node/proxy/kernel.ts';
import { Prober } from '../../../src/diagnostics/traffic/prober.ts';
import { checkFirewall } from '../../../src/host/doctor/firewall-checks.ts';
import { systemClock } from '../../../src/lib/clock.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { silentLogger as log } from '../../../src/lib/logger.ts';
import { enterNamespaces } from '../../support/unshared.ts';
import { until } from '../../support/until.ts';

enterNamespaces(import.meta.filename);

const PODS = '10.244.0.0/16';
const sh = (script: string) => runCommand('sh', ['-ec', script]);
const prober = new Prober({
  clock: systemClock,
  clusterAddresses: () => ({
    nodes: [{ name: 'b', addresses: ['192.0.2.2', '192.0.2.1'], ports: [] }],
    ranges: [{ cidr: PODS, of: 'pods' }],
  }),
});
const nft = (rules: string, more = '') =>
  `nft 'table inet wall { ${more} chain in { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; ${rules}; }; }'`;
const iptables = (...rules: string[]) =>
  [
    '-P INPUT DROP',
    '-N own',
    '-A INPUT -m conntrack --ctstate ESTABLISHED -j ACCEPT',
    '-A INPUT -j own',
    ...rules,
  ]
    .map((rule) => `iptables-nft ${rule}`)
    .join('\n');

t.setTimeout(0);
t.afterEach(() => sh('nft flush ruleset'));

t.test('prober: it tells the outcomes apart, and the server accepts nothing', async (t) => {
  const clients: (number | undefined)[] = [];
  const server = createServer((socket) => clients.push(socket.end().remotePort));
  await once(server.listen(8080, '::'), 'listening');
  t.teardown(() => server.close());
  const before = await prober.host();
  await sh(
    "nft 'table inet wall { chain in { type filter hook input priority 0; tcp dport 82 drop; }; }'",
  );
  t.not((await prober.host()).generation, before.generation);
  const targets = [
    ['127.0.0.1', 8080],
    ['::1', 8080],
    ['127.0.0.1', 81],
    ['127.0.0.1', 82],
    ['192.0.2.9', 80],
    ['localhost', 8080],
  ] as const;
  t.strictSame(
    await prober.probe(targets.map(([address, port]) => ({ kind: 'port', address, port }))),
    ['open', 'open', 'refused', 'timeout', 'unreachable', null],
  );
  const client = connect(8080, '127.0.0.1').resume();
  await once(server, 'connection');
  t.strictSame(clients, [client.localPort]);
});

const FIREWALLS: readonly (readonly [name: string, script: string, outcome: string])[] = [
  ['only the port before DNAT', nft('tcp dport { 80, 443 } accept'), 'refused'],
  ['only nodes and pods', nft(`ip saddr { 192.0.2.1, 192.0.2.2, ${PODS} } accept`), 'refused'],
  [
    'the other protocol or family',
    nft('udp dport 28000 accept; ip6 saddr fd00::/8 accept'),
    'refused',
  ],
  ['a drop before the accept', nft('tcp dport != 22 drop; accept'), 'refused'],
  ['a goto that does not return', nft('goto zone; accept', 'chain zone { counter; };'), 'refused'],
  ['a verdict map', nft('ct state vmap { established : accept, invalid : drop }'), 'refused'],
  ['a jump that returns', nft('jump zone; accept', 'chain zone { return; drop; };'), 'open'],
  ['translated connections', nft('ct status dnat accept'), 'open'],
  ['a range with a stranger', nft('ip saddr 192.0.2.1-192.0.2.3 accept'), 'open'],
  ['the local network', nft('ip saddr 192.0.2.0/24 accept'), 'open'],
  ['a drop of only some', nft('limit rate over 5/second drop; iifname wan drop; accept'), 'open'],
  ['a catch-all element', nft('ct state vmap { invalid : drop, * : accept }'), 'open'],
  ['a named set', nft('tcp dport @web accept', 'set web { type inet_service; };'), 'open'],
  [
    'iptables, other ports',
    iptables('-A own -p tcp -m multiport --dports 80,443 -j ACCEPT'),
    'refused',
  ],
  [
    'iptables, a range',
    iptables('-A own -p tcp -m multiport --dports 80,28000:28001 -j ACCEPT'),
    'open',
  ],
  [
    'iptables, a negation',
    iptables(`-A own ! -s ${PODS} -m comment --comment "a -j DROP" -j ACCEPT`),
    'open',
  ],
];
for (const [name, script, outcome] of FIREWALLS) {
  t.test(`firewall: ${name}`, async (t) => {
    await sh(script);
    t.strictSame(await prober.probe([{ kind: 'input', address: '10.244.1.0', port: 28_000 }]), [
      outcome,
    ]);
  });
}

const SITE = {
  apiPort: 6443,
  meshPort: 7946,
  podCidrs: [PODS],
  advertiseAddress: ['192.0.2.1'],
  peers: [
    { node: 'b', role: 'voter', addresses: ['/ip4/192.0.2.2/tcp/7946'] },
    {
      node: 'w',
      role: 'untrusted-worker',
      addresses: ['/ip4/192.0.2.3/tcp/7946', '/ip4/;id/tcp/1'],
    },
  ],
} as const;
const commands = async () =>
  (await checkFirewall(SITE)).flatMap((one) =>
    one.level === 'ok' ? [] : one.remedy.split('\n').slice(1),
  );

for (const script of [nft('ip saddr 192.0.2.1 accept'), iptables('-P FORWARD DROP')]) {
  t.test(`doctor: its commands for ${script.split(' ')[0]} leave nothing to mend`, async (t) => {
    await sh(script);
    t.match(await checkFirewall(SITE), [
      { detail: /refuses node b, node w, pods, clients of Ingresses/ },
    ]);
    await sh((await commands()).join('\n'));
    t.match(await checkFirewall(SITE), [{ level: 'ok' }]);
  });
}

t.test(
  'doctor: ufw gets its own commands, with single ports for an untrusted worker',
  async (t) => {
    await sh(iptables('-N ufw-before-input', '-P FORWARD DROP'));
    t.strictSame(await commands(), [
      'ufw allow from 192.0.2.2',
      'ufw allow from 192.0.2.3 to any port 7946 proto tcp',
      'ufw allow from 192.0.2.3 to any port 6443 proto tcp',
      'ufw allow from 192.0.2.3 to any port 4789 proto udp',
      'ufw allow from 192.0.2.3 to any port 61820:61821 proto udp',
      `ufw allow from ${PODS}`,
      `ufw allow to ${PODS} port 28000:29999 proto tcp`,
      'ufw allow to any port 6443 proto tcp',
      `ufw route allow from ${PODS}`,
      `ufw route allow to ${PODS}`,
    ]);
  },
);

t.test('doctor: firewalld gets its own commands, for the zone of the uplink', async (t) => {
  // The outline of what firewalld 1.3 writes for eth0 in the zone work.
  const chains = (hook: string, prefix: string, allowed: string) => `
    chain ${prefix}_work { ${allowed} accept; reject; }
    chain ${prefix}_public { reject; }
    chain ${hook}_zones { iifname eth0 goto ${prefix}_work; goto ${prefix}_public; }
    chain filter_${hook} {
      type filter hook ${hook} priority filter + 10
      ct state { established, related } accept; ct status dnat accept; jump ${hook}_zones; reject
    }`;
  await sh(`nft 'table inet firewalld {
    ${chains('input', 'filter_IN', 'tcp dport 22')}
    ${chains('forward', 'filter_FWD', 'oifname eth0')}
  }'`);
  t.match((await commands()).join(), '--permanent --add-port', 'the default zone, without eth0');
  await sh(`ip link add eth0 type veth peer name far; ip address add 192.0.2.1/24 dev eth0
    ip link set far up; ip link set eth0 up`);
  t.teardown(() => sh('ip link delete eth0'));
  await until(async () => 'eth0' in networkInterfaces());
  const ofWorker = (port: string, protocol: string) =>
    `firewall-cmd --permanent --zone=work --add-rich-rule='rule family=ipv4 source address=192.0.2.3 port port=${port} protocol=${protocol} accept'`;
  t.strictSame(await commands(), [
    'firewall-cmd --permanent --zone=trusted --add-source=192.0.2.2',
    ofWorker('7946', 'tcp'),
    ofWorker('6443', 'tcp'),
    ofWorker('4789', 'udp'),
    ofWorker('61820-61821', 'udp'),
    `firewall-cmd --permanent --zone=trusted --add-source=${PODS}`,
    'firewall-cmd --permanent --zone=work --add-port=6443/tcp',
    'firewall-cmd --reload',
  ]);
});

t.test(
  'doctor: a worker needs the tunnel from another, and does not take it for a client',
  async (t) => {
    const other = { node: 'x', role: 'worker', addresses: ['/ip4/192.0.2.9/tcp/7946'] } as const;
    const check = () => checkFirewall({ ...SITE, otherWorkers: [other] });
    await sh(nft(`ip saddr { 192.0.2.2, 192.0.2.3, ${PODS} } accept`));
    t.match(await check(), [{ detail: /refuses node x, clients/ }]);
    for (const ports of ['udp dport 4789', '']) {
      await sh(`nft insert rule inet wall in ip saddr 192.0.2.9 ${ports} accept`);
      t.match(await check(), [{ detail: /refuses clients of Ingresses/ }]);
    }
  },
);

t.test("firewall: the way of a node's pods to its resolver", async (t) => {
  const probe = () => prober.probe([{ kind: 'resolver', address: '10.244.1.0/24', port: 10_253 }]);
  await sh(nft(`ip saddr ${PODS} accept`));
  t.strictSame(await probe(), ['open']);
  await sh('nft insert rule inet wall in udp dport 10253 drop');
  t.strictSame(await probe(), ['refused']);
});

t.test('firewall: doctor and the proxy agree on forwarding between pods', async (t) => {
  const reports: string[] = [];
  const { nftables, firewalls } = openProxyKernel({ log, clock: systemClock });
  const check = () =>
    forwardAdmission(
      { nftables, firewalls, log, report: (text) => reports.push(text) },
      'IPv4',
    ).check([PODS]);
  await sh('iptables-nft -P FORWARD DROP; iptables-nft -A FORWARD -o eth0 -j ACCEPT');
  await check();
  t.match(reports.pop(), '(ip filter FORWARD)');
  t.match(await checkFirewall(SITE), [{ detail: /refuses forwarding from pods/ }]);
  await sh('iptables-nft -N DOCKER-USER; iptables-nft -I FORWARD -j DOCKER-USER');
  await check();
  t.strictSame([reports, await commands()], [[], []], "Docker's chain admits them");
});
