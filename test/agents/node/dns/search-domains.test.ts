import t from 'tap';
import { hostRecords } from '../../../../agents/node/dns/records.ts';
import { SearchDomains, searchDomainsOf } from '../../../../agents/node/dns/search-domains.ts';

const searchesOf = (domains: SearchDomains): string[] =>
  domains.deniedNames().flatMap((zone) => /^\*\.svc\.\w+\.\w+\.(.*)/.exec(zone)?.[1] ?? []);

t.test('dns search domains: only valid ones outside the cluster count', async (t) => {
  const domains = new SearchDomains('cluster.local');
  const text = `search . Lan. a"b svc.cluster.local\n# search no\ndomain home ${'x.'.repeat(120)}y`;
  domains.addOfHost(searchDomainsOf(text));
  t.strictSame(searchesOf(domains), ['home', 'lan']);
});

t.test('dns search domains: a pod that comes and goes changes the zones once', async (t) => {
  const domains = new SearchDomains('cluster.local');
  domains.setOfPod('job', ['a.example']);
  domains.deniedNames();
  domains.setOfPod('job', []);
  t.strictSame(searchesOf(domains), ['a.example']);
  domains.setOfPod('other', ['b.example']);
  t.strictSame(searchesOf(domains), ['b.example']);
});

t.test("dns search domains: the site's names with a dot are denied below the host's", async (t) => {
  const domains = new SearchDomains('cluster.local');
  domains.addOfHost(['lan']);
  domains.setOfPod('tenant', ['com']);
  domains.setSiteNames(
    ['corp.example', 'consul', '10.in-addr.arpa'],
    [...hostRecords('nas', '10.0.0.1'), ...hostRecords('nas.example', '10.0.0.1')],
  );
  t.strictSame(
    domains.deniedNames().filter((name) => !name.includes('cluster.local')),
    ['*.corp.example.lan', 'nas.example.lan'],
  );
});

t.test('dns search domains: a pod cannot hide public names from others', async (t) => {
  const domains = new SearchDomains('shop.example');
  domains.setOfPod('tenant', ['com']);
  t.strictSame(domains.deniedNames(), []);
});

t.test("dns search domains: a stub domain or a rewrite's target is never denied", async (t) => {
  const domains = new SearchDomains('cluster.local');
  domains.addOfHost(['corp.example']);
  domains.setOfPod('tenant/a', ['east']);
  domains.setSiteNames(
    ['cluster.local.east', 'ad.site', 'ad.site.corp.example'],
    [{ name: 'db.prod', type: 'CNAME', data: 'db.prod.corp.example' }],
  );
  t.strictSame(searchesOf(domains), ['corp.example']);
  for (const name of ['*.ad.site.corp.example', 'db.prod.corp.example'])
    t.notOk(domains.deniedNames().includes(name), name);
});

t.test('dns search domains: a pod adds no name below a wildcard of others', async (t) => {
  const domains = new SearchDomains('cluster.local');
  domains.addOfHost(['lan']);
  domains.setOfPod('tenant/a', ['shop.svc.cluster.local.lan']);
  t.strictSame(searchesOf(domains), ['lan']);
});

t.test('dns search domains: a namespace has 32, and leaves others theirs', async (t) => {
  const domains = new SearchDomains('cluster.local');
  for (let pod = 0; pod < 100; pod++) domains.setOfPod(`tenant/${pod}`, [`a${pod}`, `b${pod}`]);
  domains.setOfPod('shop/web', ['shop.example']);
  t.equal(searchesOf(domains).length, 33);
  t.ok(searchesOf(domains).includes('shop.example'));
});
