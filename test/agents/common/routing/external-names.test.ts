import t from 'tap';
import type { Rule } from '../../../../agents/common/routing/model.ts';
import {
  gateway,
  grant,
  http,
  httpRoute,
  manifest,
  OTHER,
  on,
  routeOf,
  to,
  udp,
} from '../../../e2e/ingress/gateway/case.ts';
import { rulesOf, World } from './gateway/world.ts';
import { ingress, item, service, translate } from './ingress/world.ts';

const named = (externalName: string, ports: object[] = []) => ({
  type: 'ExternalName',
  externalName,
  ports,
});
const backendOf = (rule: Rule | undefined) =>
  rule?.action.type === 'forward' ? rule.action.targets[0]?.backend : undefined;
function placeOf(rule: Rule | undefined) {
  const { name, port } = backendOf(rule)?.external ?? {};
  return { name, port };
}

t.test(
  'external names: a name outside the cluster is left to the nodes, with its port',
  async (t) => {
    const world = translate(
      service('bare', named('db.example.test.')),
      service('listed', named('192.0.2.7', [{ name: 'web', port: 80, targetPort: 8123 }])),
      service('lookalike', named('index.east.svc.example.test')),
      ingress('web', [
        'x.test/1 bare:8443',
        'x.test/2 listed:web',
        'x.test/3 listed',
        'x.test/4 lookalike',
      ]),
      ingress('tls', ['y.test/ bare:443'], {
        'backend-protocol': 'HTTPS',
        'proxy-ssl-verify': 'on',
      }),
    );
    t.strictSame(
      [1, 2, 3, 4].map((path) => placeOf(world.rule(`x.test/${path}`))),
      [
        { name: 'db.example.test', port: 8443 },
        { name: '192.0.2.7', port: 8123 },
        { name: '192.0.2.7', port: 8123 },
        { name: 'index.east.svc.example.test', port: 80 },
      ],
    );
    t.equal(backendOf(world.rule('y.test/'))?.tls?.serverName, 'db.example.test');
    t.strictSame(world.warnings, []);
  },
);

t.test('external names: a name of the cluster leads to that Service', async (t) => {
  const world = translate(
    item('Namespace', '/default'),
    service('short', named('a.default.svc')),
    service('chain', named('short.default.svc.cluster.local.')),
    service('domain', named('b.default.svc.site.example', [{ port: 8000, targetPort: 81 }])),
    ingress('web', ['x.test/1 short:http', 'x.test/2 chain', 'x.test/3 domain:8000']),
  );
  t.strictSame(
    [1, 2, 3].map((path) => world.answer(`x.test/${path}`)),
    ['a', 'a', 'b:81'],
  );
});

t.test(
  'external names: one that leads nowhere, or to the node, answers 503 and says why',
  async (t) => {
    for (const [name, port, expected] of [
      ['localhost', '80', /localhost, which is a loopback address/],
      ['127.0.0.2', '80', /a loopback address/],
      ['169.254.7.7', '80', /a link-local address/],
      ['0.0.0.0', '80', /no address of a host/],
      ['db.example.test', 'web', /has no port web/],
      ['none.default.svc', '80', /is Service default\/none, which does not exist/],
      ['a.default.svc', '99', /Service default\/a has no TCP port 99/],
      ['far.default.svc', '80', /a chain of more than 4/],
    ] as const) {
      const world = translate(service('far', named(name)), ingress('web', [`x.test/ far:${port}`]));
      t.match([world.answer('x.test/'), world.warnings], ['503', [expected]], name);
    }
  },
);

t.test(
  "external names: an Ingress reaches another namespace's Service only with consent",
  async (t) => {
    const reach = (...target: ReturnType<typeof item>[]) =>
      translate(
        ...target,
        service('far', named('db.data.svc.cluster.local')),
        ingress('web', ['x.test/ far']),
      );
    const refused = reach(service('data/db'));
    t.equal(refused.answer('x.test/'), '503');
    t.strictSame(refused.warnings, reach().warnings, 'the answer does not show whether it exists');
  },
);

t.test(
  "external names: a route needs a ReferenceGrant for another namespace's Service",
  async (t) => {
    const world = new World(
      gateway('web', [http('http')]),
      manifest('Service', 'far', named(`d.${OTHER}.svc.cluster.local`)),
      httpRoute('r', [to('far')], on({ name: 'web' })),
    );
    t.equal(backendOf(rulesOf(world.translate())[0]), undefined);
    t.ok(world.facts('HTTPRoute', 'r').includes('ResolvedRefs=False RefNotPermitted'));
    world.apply(grant(`${OTHER}/g`, 'HTTPRoute', { kind: 'Service', name: 'd' }));
    t.strictSame(backendOf(rulesOf(world.translate())[0]), {
      namespace: OTHER,
      service: 'd',
      port: 80,
    });
  },
);

t.test('external names: routes reach a name outside the cluster, but not by UDP', async (t) => {
  const world = new World(
    gateway('web', [http('http'), udp('udp')]),
    manifest('Service', 'far', named('db.example.test')),
    httpRoute('r', [to('far')], on({ name: 'web' })),
    routeOf('UDPRoute')('r', [to('far')], on({ name: 'web' })),
  );
  t.strictSame(placeOf(rulesOf(world.translate())[0]), {
    name: 'db.example.test',
    port: 80,
  });
  t.ok(world.facts('UDPRoute', 'r').includes('ResolvedRefs=False InvalidKind'));
});

t.test(
  'external names: auth-url reaches a server outside the cluster, and verifies it',
  async (t) => {
    const asking = (url: string) => translate(ingress('web', ['x.test/ a'], { 'auth-url': url }));
    t.match(asking('https://sso.example.test/check').rule('x.test/')?.filters, [
      {
        host: 'sso.example.test',
        backend: {
          external: { name: 'sso.example.test', port: 443, source: 'Ingress/default/web' },
          tls: { serverName: 'sso.example.test', authorities: 'system' },
        },
      },
    ]);
    for (const host of ['sso.app.localhost', '127.0.0.1:4180'])
      t.match(
        asking(`http://${host}/`).warnings,
        [/auth-url: .* is (a loopback|no name outside).* 503/],
        host,
      );
  },
);
