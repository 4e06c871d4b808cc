import t from 'tap';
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
  domains.setOfPod('job', []);
  t.strictSame(searchesOf(domains), ['a.example']);
  domains.setOfPod('other', ['b.example']);
  t.strictSame(searchesOf(domains), ['b.example']);
});

t.test("dns search domains: the site's names with a dot are denied below the host's", async (t) => {
  const domains = new SearchDomains('cluster.local');
  domains.addOfHost(['lan']);
  domains.setOfPod('tenant', ['com']);
  domains.setSiteNames(['corp.example', 'consul', '10.in-addr.arpa'], ['nas', 'nas.example']);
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
