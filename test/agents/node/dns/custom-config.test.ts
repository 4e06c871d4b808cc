import t from 'tap';
import { readCustomConfig } from '../../../../agents/node/dns/custom-config.ts';
import { resolveForwards } from '../../../../agents/node/dns/upstreams.ts';

type Maps = Record<string, Record<string, string>>;
const read = (maps: Maps) => readCustomConfig((name) => maps[name], 'cluster.local');
const HOST =
  'nameserver 169.254.20.10\n#nameserver 192.0.2.9\nnameserver fe80::1%eth0\nnameserver x';

function forwardsOf(maps: Maps): string[] {
  return [...resolveForwards(read(maps).forwards, HOST, ['169.254.20.10'])].map(([zone, servers]) =>
    [zone, ...servers.map(({ address, port }) => `${address}@${port}`)].join(' '),
  );
}

t.test('dns config: a customary Corefile applies without warnings', async (t) => {
  const Corefile = `.:53 {
    errors # {
    health {
      lameduck 5s
    }
    kubernetes cluster.local in-addr.arpa ip6.arpa {
      pods verified
      fallthrough in-addr.arpa ip6.arpa
      ttl 30
    }
    hosts /etc/coredns/NodeHosts {
      fallthrough
    }
    rewrite name Shop.example. web.default.svc.cluster.local
    forward . /etc/resolv.conf
    cache 60 {
      disable success cluster.local
    }
    import /etc/coredns/custom/*.override
  }
  import /etc/coredns/custom/*.server
  a.example:53, b.example. { forward . dns://192.0.2.1 [fd00::1]:5353 }`;
  const stubDomains = '{"a.example": ["192.0.2.2"], "c.example": ["192.0.2.3:54"]}';
  const maps = {
    coredns: { Corefile, NodeHosts: '192.0.2.4 nas # x' },
    'kube-dns': { stubDomains },
  };
  const { warnings, records, cacheSeconds, ttlSeconds } = read(maps);
  t.strictSame(warnings, []);
  t.strictSame([cacheSeconds, ttlSeconds], [60, 30]);
  t.strictSame(
    records.map(({ name, data }) => `${name} ${data}`),
    ['nas 192.0.2.4', '4.2.0.192.in-addr.arpa nas.', 'shop.example web.default.svc.cluster.local'],
  );
  t.strictSame(forwardsOf(maps), [
    '. fe80::1%eth0@53',
    'a.example 192.0.2.1@53 fd00::1@5353',
    'c.example 192.0.2.3@54',
    'b.example 192.0.2.1@53 fd00::1@5353',
  ]);
});

t.test('dns config: bad input changes nothing and is named in a warning', async (t) => {
  for (const [key, text, warning] of [
    ['stubDomains', '{', /expected JSON/],
    ['stubDomains', '{"a\\"\\nserver:": ["192.0.2.1"]}', /not a domain name/],
    ['stubDomains', '{"svc.cluster.local": ["192.0.2.1"]}', /outside cluster.local/],
    ['upstreamNameservers', '"192.0.2.1"', /list of servers/],
    ['federations', '{}', /only stubDomains/],
    ['Corefile', '. {\nforward . 192.0.2.1', /line 1: the block is not closed/],
    ['Corefile', '}', /unexpected "}"/],
    ['Corefile', '.:5353 { forward . 192.0.2.1 }', /port 53/],
    ['Corefile', '. {\nlog\n}', /line 2: the plugin "log"/],
    ['Corefile', '. { hosts constructor }', /not a key/],
    ['Corefile', '. { rewrite name regex a b }', /only "rewrite name/],
    ['Corefile', '. { kubernetes other.local }', /--cluster-domain/],
    ['Corefile', '. { cache 0 }', /expected 1 to/],
    ['Corefile', '. { cache {\ndisable denial\n} }', /"disable denial" of cache/],
    ['Corefile', 'a.example { cache 300 }', /cache time of ".", 30 s/],
    ['Corefile', '. { kubernetes {\nttl 1h\n} }', /"ttl 1h" of kubernetes/],
    ['Corefile', '. { import other.conf }', /the plugin "import"/],
    ['corefile', '. { forward . 192.0.2.1 }', /no key "Corefile"/],
    ['a.conf', 'a.example { forward . 192.0.2.1 }', /a.conf: only keys that end in/],
    ['a.server', 'forward . 192.0.2.1/24', /a.server line 1: expected a block/],
    ['a.override', 'log', /a.override line 1: the plugin "log"/],
    ['Corefile', '#'.repeat(200_000), /larger than/],
  ] as const) {
    const other = key.includes('.') ? 'coredns-custom' : 'kube-dns';
    const name = /^corefile$/i.test(key) ? 'coredns' : other;
    const { warnings, forwards, records } = read({ [name]: { [key]: text } });
    t.match(warnings, [{ configMap: name, kind: 'ignored', message: warning }]);
    t.equal(forwards.size + records.length, 0);
  }
});

t.test('dns config: coredns-custom adds blocks, and its overrides come first', async (t) => {
  const custom = {
    'a.server':
      '\uFEFFa.example:53 {\r\n hosts /etc/coredns/custom/a.hosts {\r\n fallthrough\r\n }\r\n forward . 192.0.2.2\r\n}',
    'a.hosts': '192.0.2.4 nas.a.example',
    'b.override': 'forward . 192.0.2.3',
  };
  const coredns = { Corefile: '. { forward . 192.0.2.1 }' };
  for (const maps of [{ 'coredns-custom': custom }, { coredns, 'coredns-custom': custom }]) {
    t.strictSame(forwardsOf(maps), ['. 192.0.2.3@53', 'a.example 192.0.2.2@53']);
    t.match(read(maps).records, [{ name: 'nas.a.example' }]);
  }
  t.strictSame(read({ 'coredns-custom': custom }).warnings, []);
});

t.test('dns config: options of kubernetes and cache that act otherwise are named', async (t) => {
  for (const [plugin, message] of [
    ['kubernetes {\npods insecure\n}', /"pods insecure" acts as/],
    ['kubernetes', /"pods disabled" acts as/],
    ['kubernetes {\npods verified\nfallthrough\n}', /missing names in cluster.local/],
    ['kubernetes cluster.local in-addr.arpa {\npods verified\n}', /reverse lookups/],
    ['cache 30 a.example', /all zones are cached/],
  ] as const) {
    const Corefile = `. {\n${plugin}\nforward . 192.0.2.1\n}`;
    t.match(read({ coredns: { Corefile } }).warnings, [{ kind: 'differs', message }]);
  }
  t.equal(read({ coredns: { Corefile: '. { cache }' } }).cacheSeconds, 3600);
});

t.test('dns config: names meant for an unusable server go to no other', async (t) => {
  t.strictSame(forwardsOf({ coredns: { Corefile: '. { forward . tls://192.0.2.1 }' } }), ['.']);
});
