import t, { type Test } from 'tap';
import { readFirewalls } from '../../../../agents/node/common/firewall/read.ts';
import type { Nftables, NftListing } from '../../../../agents/node/common/nftables/port.ts';
import { forwardAdmission } from '../../../../agents/node/proxy/foreign-rules.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { TestNamespaces } from '../../../support/netns.ts';

const CIDR = '10.244.0.0/16';

/** The forward chain of firewalld: it accepts by policy, and its last rule refuses. `zones` are the sources that have a zone of their own. */
const firewalld = (zones = '') => `
table inet firewalld
delete table inet firewalld
table inet firewalld {
  chain filter_FWD_trusted { accept
  }
  chain filter_FORWARD_ZONES { ${zones}
  }
  chain filter_FORWARD {
    type filter hook forward priority filter + 10; policy accept;
    ct state { established, related } accept
    ct status dnat accept
    iifname "lo" accept
    jump filter_FORWARD_ZONES
    oifname "eth0" accept
    log prefix "FINAL_REJECT: "
    reject with icmpx admin-prohibited
  }
}`;

async function openNamespace(t: Test): Promise<Nftables> {
  const namespaces = new TestNamespaces();
  t.teardown(() => namespaces.end());
  await namespaces.add('fw');
  const nft = (args: readonly string[], input?: string) =>
    namespaces.run('fw', ['nft', ...args], input);
  return {
    run: async (script) => void (await nft(['-f', '-'], script)),
    list: async (what) => JSON.parse(await nft(['-j', 'list', ...what.split(' ')])) as NftListing,
  };
}

t.test('foreign: an added range is admitted, and withdrawn when it is removed', async (t) => {
  const nftables = await openNamespace(t);
  await nftables.run('table ip filter { chain DOCKER-USER { ip saddr 10.9.0.0/16 drop; }; }');
  const admission = () => forwardAdmission({ nftables, log: silentLogger }, 'IPv4');
  const ranges = async () =>
    JSON.stringify(await nftables.list('chain ip filter DOCKER-USER')).match(
      /(?<=addr":")10\.\d+/g,
    );
  await admission().check([CIDR]);
  for (const _ of [1, 2]) await admission().check([CIDR, 'fd01::/56', '10.1.0.0/16']);
  t.strictSame(await ranges(), ['10.1', '10.1', '10.244', '10.244', '10.9']);
  await admission().check([CIDR]);
  t.strictSame(await ranges(), ['10.244', '10.244', '10.9']);
  await admission().check([CIDR, '10.1.0.0/16']);
  await admission().withdraw();
  t.strictSame(await ranges(), ['10.9'], 'a reset need not know the ranges');
});

t.test('foreign: firewalld, which refuses by a rule, is reported with what helps', async (t) => {
  const nftables = await openNamespace(t);
  const reports: string[] = [];
  const report = (message: string) => void reports.push(message);
  const firewalls = () => readFirewalls(nftables, 'IPv4');
  const admission = forwardAdmission({ nftables, firewalls, log: silentLogger, report }, 'IPv4');
  await nftables.run(
    'table inet other { chain forward { type filter hook forward priority 0; }; }',
  );
  await admission.check([CIDR]);
  t.strictSame(reports, [], 'a chain that refuses nothing');
  await nftables.run(firewalld());
  await admission.check([CIDR]);
  await admission.check([CIDR]);
  t.equal(reports.length, 1, 'once');
  t.equal(admission.refusal(), reports[0]);
  t.match(reports[0], /\(inet firewalld filter_FORWARD\)/);
  t.match(reports[0], `firewall-cmd --permanent --zone=trusted --add-source=${CIDR}`);
  await nftables.run(firewalld(`ip saddr ${CIDR} goto filter_FWD_trusted`));
  await admission.check([CIDR]);
  await nftables.run(firewalld());
  await admission.check([CIDR]);
  t.equal(
    reports.length,
    2,
    'not while the pods are admitted, and again when they are not any more',
  );
  await nftables.run(firewalld(`ip saddr ${CIDR} goto filter_FWD_trusted`));
  await admission.check([CIDR, '10.1.0.0/16']);
  t.match(reports[2], '--zone=trusted --add-source=10.1.0.0/16 &&', 'and for an added range');
  await nftables.run(firewalld('ip saddr 10.0.0.0/8 accept'));
  await admission.check([CIDR]);
  t.equal(reports.length, 3, 'a wider range admits the pods');
  t.equal(admission.refusal(), undefined);
  await nftables.run(firewalld('iifname "veth*" accept'));
  await admission.check([CIDR]);
  t.equal(reports.length, 3, 'and so do their links');
  await nftables.run(firewalld(`tcp dport 80 drop; ip saddr ${CIDR} accept`));
  await admission.check([CIDR]);
  t.equal(reports.length, 3, 'one closed port leaves the pod network usable');
  await nftables.run(firewalld(`ip saddr ${CIDR} drop`));
  await admission.check([CIDR]);
  t.equal(reports.length, 4, 'a rule that names the range may refuse it');
});
