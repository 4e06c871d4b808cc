import t from 'tap';
import type { Firewall } from '../../../../agents/node/common/firewall/verdict.ts';
import { COMMENT, forwardAdmission } from '../../../../agents/node/proxy/foreign-rules.ts';
import type { LegacyFirewall } from '../../../../agents/node/proxy/ports.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { MemoryNftables } from '../common/nftables/memory-nftables.ts';

const CIDR = '10.244.0.0/16';
const DOCKER = [
  'add table ip filter',
  'add chain ip filter FORWARD { type filter hook forward priority filter; policy drop; }',
  'add chain ip filter DOCKER-USER',
  'add rule ip filter DOCKER-USER counter return',
  'add rule ip filter FORWARD jump DOCKER-USER',
].join('\n');
const CLOSED: Firewall = {
  program: 'nft',
  family: 'IPv4',
  table: 'inet guard',
  chain: 'fwd',
  hook: 'forward',
  dropsByDefault: true,
  chains: new Map(),
};

function admission(nftables: MemoryNftables, legacy?: LegacyFirewall) {
  const reports: string[] = [];
  const firewalls: Firewall[] = [];
  const admit = forwardAdmission(
    {
      nftables,
      firewalls: async () => firewalls,
      log: silentLogger,
      report: (message) => reports.push(message),
      ...(legacy ? { legacy } : {}),
    },
    'IPv4',
  );
  return { admit, reports, firewalls };
}

async function dockerUser(nftables: MemoryNftables): Promise<string[]> {
  const { nftables: objects } = await nftables.list('chain ip filter DOCKER-USER');
  return objects.flatMap(({ rule }) => (rule ? [String((rule['expr'] as string[])[0])] : []));
}

t.test('foreign: Docker’s chain for administrators admits the pods, once', async (t) => {
  const nftables = new MemoryNftables();
  await nftables.run(DOCKER);
  const { admit } = admission(nftables);
  await admit.check([CIDR]);
  await admit.check([CIDR]);
  t.strictSame(await dockerUser(nftables), [
    `ip daddr ${CIDR} accept comment "${COMMENT}"`,
    `ip saddr ${CIDR} accept comment "${COMMENT}"`,
    'counter return',
  ]);
});

t.test('foreign: rules that Docker dropped at its restart come back', async (t) => {
  const nftables = new MemoryNftables();
  await nftables.run(DOCKER);
  const { admit } = admission(nftables);
  await admit.check([CIDR]);
  await nftables.run('flush chain ip filter DOCKER-USER');
  await admit.check([CIDR]);
  t.equal((await dockerUser(nftables)).length, 2);
});

t.test('foreign: firewalls are read again only after a change of rules or ranges', async (t) => {
  let generation = 1;
  const nftables = Object.assign(new MemoryNftables(), { generation: async () => generation });
  const { admit, reports, firewalls } = admission(nftables);
  await admit.check([CIDR]);
  firewalls.push(CLOSED);
  await admit.check([CIDR]);
  t.strictSame(reports, []);
  generation++;
  await admit.check([CIDR]);
  t.match(reports[0], /refuses forwarded packets.* \(inet guard fwd\).*10\.244\.0\.0\/16/);
  await admit.check([CIDR, '10.1.0.0/16']);
  t.match(reports[1], '10.1.0.0/16');
});

t.test('foreign: the older packet filter is cared for where it is in use', async (t) => {
  let rules: string[] = [];
  let listed = '-P FORWARD DROP\n-N DOCKER-USER\n';
  const legacy: LegacyFirewall = {
    list: async () => listed,
    async admit(cidrs, comment) {
      rules = cidrs.map((cidr) => `${cidr} ${comment}`);
    },
  };
  const nftables = Object.assign(new MemoryNftables(), { generation: async () => 1 });
  const { admit, reports, firewalls } = admission(nftables, legacy);
  await admit.check([CIDR]);
  t.strictSame(rules, [`${CIDR} ${COMMENT}`]);
  t.strictSame(reports, []);
  await admit.withdraw();
  t.strictSame(rules, []);
  listed = '-P FORWARD DROP\n';
  firewalls.push({ ...CLOSED, program: 'iptables-legacy', chain: 'FORWARD' });
  await admit.check([CIDR]);
  t.match(reports, [/iptables-legacy filter FORWARD/]);
});

t.test('foreign: rules that cannot be read are no reason to fail', async (t) => {
  const nftables = new MemoryNftables();
  nftables.list = () => Promise.reject(new Error('netlink'));
  await admission(nftables).admit.check([CIDR]);
  t.pass('logged');
});
