import t from 'tap';
import type { Ingress, NetworkPolicy } from '../../../src/resources/generated/kinds.ts';
import { admit, kindOf, updateErrors, withAt } from '../support.ts';

const V1 = 'networking.k8s.io/v1';

function object(kind: string, spec: object, apiVersion = V1, name = 'x') {
  return { apiVersion, kind, metadata: { name }, spec };
}

function ingressTo(backend: object, path: object = { path: '/', pathType: 'Prefix' }) {
  return object('Ingress', {
    rules: [{ host: 'a.example.com', http: { paths: [{ ...path, backend }] } }],
  });
}

t.test('ingress: old backend fields convert to every version', async (t) => {
  const paths = [{ path: '/', backend: { serviceName: 'web', servicePort: 80 } }];
  const old = object(
    'Ingress',
    { backend: { serviceName: 'web', servicePort: 'http' }, rules: [{ http: { paths } }] },
    'extensions/v1beta1',
  );
  const { object: stored, errors } = admit(old);
  t.same(errors, []);
  t.same((stored as Ingress).spec, {
    defaultBackend: { service: { name: 'web', port: { name: 'http' } } },
    rules: [
      {
        http: {
          paths: [
            {
              path: '/',
              pathType: 'ImplementationSpecific',
              backend: { service: { name: 'web', port: { number: 80 } } },
            },
          ],
        },
      },
    ],
  });
  t.match(
    kindOf({ ...old, apiVersion: 'networking.k8s.io/v1beta1' })?.served?.fromStorage(stored),
    {
      spec: {
        backend: { serviceName: 'web', servicePort: 'http' },
        rules: [{ http: { paths } }],
      },
    },
  );
});

t.test('ingress: names, paths and backends have upstream messages', async (t) => {
  const service = { name: 'web', port: { number: 80 } };
  const made = admit(ingressTo({ service }));
  t.same(made.errors, []);
  t.same(made.kind.cells(made.object, 0), ['x', '<none>', 'a.example.com', '', '80', '<unknown>']);
  t.same(admit(object('Ingress', {})).errors, [
    'spec: Invalid value: null: either `defaultBackend` or `rules` must be specified',
  ]);
  const at = 'spec.rules[0].http.paths[0]';
  t.same(admit(ingressTo({ service }, {})).errors, [
    `${at}.pathType: Required value: pathType must be specified`,
  ]);
  t.same(admit(ingressTo({ service }, { pathType: 'Exact', path: 'a//b' })).errors, [
    `${at}.path: Invalid value: "a//b": must be an absolute path`,
    `${at}.path: Invalid value: "a//b": must not contain '//'`,
  ]);
  t.same(admit(ingressTo({})).errors, [
    `${at}.backend: Invalid value: "": resource or service backend is required`,
  ]);
  t.same(admit(ingressTo({ service: { name: 'web' } })).errors, [
    `${at}.backend: Required value: port name or number is required`,
  ]);
  const wild = withAt(ingressTo({ service }), 'spec.rules.0.host', 'a.*.com');
  t.match(admit(wild).errors, [/must start with '\*\.', followed by a valid DNS subdomain/]);
});

t.test('ingress: at creation, class name and annotation must agree', async (t) => {
  const spec = {
    ingressClassName: 'a',
    defaultBackend: { service: { name: 'w', port: { number: 1 } } },
  };
  const twice = object('Ingress', spec);
  const metadata = { name: 'x', annotations: { 'kubernetes.io/ingress.class': 'b' } };
  const made = admit({ ...twice, metadata });
  t.same(made.errors, [
    'annotations.kubernetes.io/ingress.class: Invalid value: "b": must match `ingressClassName` when both are specified',
  ]);
  t.same(updateErrors(made.kind, structuredClone(made.object), made.object), []);
  t.match(made.kind.warnings?.(made.object), [/is deprecated, please use 'spec.ingressClassName'/]);
});

t.test('ingress class: the controller is qualified and immutable', async (t) => {
  const made = admit(object('IngressClass', { controller: 'example.com/nginx' }));
  t.same(made.errors, []);
  t.same(admit(object('IngressClass', { controller: 'nginx' })).errors, [
    'spec.controller: Invalid value: "nginx": must be a domain-prefixed path (such as "acme.io/foo")',
  ]);
  t.same(updateErrors(made.kind, withAt(made.object, 'spec.controller', 'b.c/d'), made.object), [
    'spec.controller: Invalid value: "b.c/d": field is immutable',
  ]);
  const parameters = { kind: 'Settings', name: 'a', scope: 'Namespace' };
  t.same(admit(object('IngressClass', { controller: 'a.b/c', parameters })).errors, [
    "spec.parameters.namespace: Required value: `parameters.scope` is set to 'Namespace'",
  ]);
});

t.test('network policy: selectors, ports and blocks are validated', async (t) => {
  const block = { cidr: '10.0.0.0/8', except: ['10.1.0.0/16'] };
  const spec = { egress: [{ to: [{ ipBlock: block }], ports: [{ port: 53 }] }] };
  const made = admit(object('NetworkPolicy', spec));
  t.same(made.errors, []);
  t.strictSame((made.object as NetworkPolicy).spec?.podSelector, {});
  t.match(made.object as NetworkPolicy, {
    spec: {
      policyTypes: ['Ingress', 'Egress'],
      egress: [{ ports: [{ port: 53, protocol: 'TCP' }] }],
    },
  });
  const at = 'spec.egress[0].to[0]';
  const outside = withAt(made.object, 'spec.egress.0.to.0.ipBlock.except.0', '11.0.0.0/16');
  t.same(admit(outside).errors, [
    `${at}.ipBlock.except[0]: Invalid value: "11.0.0.0/16": must be a strict subset of \`cidr\``,
  ]);
  t.same(admit(withAt(made.object, 'spec.egress.0.to.0.podSelector', {})).errors, [
    `${at}: Forbidden: may not specify both ipBlock and another peer`,
  ]);
  t.same(admit(withAt(made.object, 'spec.egress.0.ports.0.endPort', 50)).errors, [
    'spec.egress[0].ports[0].endPort: Invalid value: 53: must be greater than or equal to `port`',
  ]);
});

t.test('service CIDR: one range per family, immutable', async (t) => {
  const made = admit(object('ServiceCIDR', { cidrs: ['10.0.0.0/24', 'fd00::/64'] }));
  t.same(made.errors, []);
  t.match(admit(object('ServiceCIDR', { cidrs: ['10.0.0.0/24', '10.1.0.0/24'] })).errors, [
    /may specify no more than one IP for each IP family/,
  ]);
  t.match(
    updateErrors(made.kind, withAt(made.object, 'spec.cidrs', ['10.9.0.0/24']), made.object),
    [/^spec.cidrs: Invalid value: .*: field is immutable$/],
  );
});

t.test('ip address: the name is the address, and parentRef is required', async (t) => {
  const parentRef = { resource: 'services', namespace: 'default', name: 'web' };
  const made = admit(object('IPAddress', { parentRef }, V1, 'fd00::1'));
  t.same(made.errors, []);
  t.same(made.kind.cells(made.object, 0), ['fd00::1', 'services/default/web']);
  t.match(admit(object('IPAddress', {})).errors, [
    /^metadata.name: Invalid value: "x": must be a valid IP address/,
    'spec.parentRef: Required value',
  ]);
});
