import { createHash } from 'node:crypto';
import t from 'tap';
import { definitionOf } from '../../../../agents/cluster/gateway-definitions/definitions/index.ts';
import { REVISION } from '../../../../agents/cluster/gateway-definitions/gateway-definitions-controller.ts';
import {
  GATEWAY_GROUP,
  type GatewayKind,
} from '../../../../agents/common/routing/gateway/kinds.ts';
import { canonicalJson } from '../../../../agents/common/writes.ts';
import { startServer } from '../../../api/http/harness.ts';
import { ALL_GATEWAY_KINDS } from './install.ts';

/** A spec, and a part of the refusal if it is unfit. */
type Case = readonly [spec: object, refusal?: string];

const web = { name: 'web', port: 80 };
const gateway = (listeners: object[], more = {}) => ({
  gatewayClassName: 'skein',
  listeners: listeners.map((one, at) => ({ name: `l${at}`, port: 80, protocol: 'HTTP', ...one })),
  ...more,
});
const addresses = (...all: object[]) => gateway([{}], { addresses: all });
const rule = (fields: object) => ({ rules: [fields] });
const path = (value: string, type = 'Exact') => rule({ matches: [{ path: { type, value } }] });
const filters = (...all: object[]) => rule({ filters: all });
const parents = (...all: object[]) => ({ parentRefs: all.map((one) => ({ name: 'g', ...one })) });
const method = (fields: object) => rule({ matches: [{ method: fields }] });
const policy = (validation: object) => ({
  targetRefs: [{ group: '', kind: 'Service', name: 'web' }],
  validation: { hostname: 'web.example', ...validation },
});
const stream = rule({ backendRefs: [web] });
const redirect = { type: 'RequestRedirect', requestRedirect: {} };
const newPrefix = { type: 'ReplacePrefixMatch', replacePrefixMatch: '/' };
const rewrite = { type: 'URLRewrite', urlRewrite: { path: newPrefix } };
const mirror = (more = {}) => ({
  type: 'RequestMirror',
  requestMirror: { backendRef: web, ...more },
});
const cors = (...allowOrigins: string[]) => filters({ type: 'CORS', cors: { allowOrigins } });
const matching = (...counts: number[]) => ({
  rules: counts.map((length) => ({ matches: Array.from({ length }, () => ({})) })),
});
const system = { wellKnownCACertificates: 'System' };

const CASES: Readonly<Record<GatewayKind, readonly Case[]>> = {
  GatewayClass: [[{ controllerName: 'a.example/b' }], [{ controllerName: 'b' }, 'should match']],
  Gateway: [
    [gateway([{}, { hostname: '*.example' }, { protocol: 'TLS', tls: { mode: 'Passthrough' } }])],
    [gateway([{ protocol: 'HTTPS', tls: { certificateRefs: [{ name: 'a' }] } }])],
    [gateway([{}, {}]), 'must differ in port, protocol or hostname'],
    [gateway([{}, { name: 'l0', port: 81 }]), 'Duplicate value'],
    [gateway([{ tls: { mode: 'Passthrough' } }]), 'must not have tls'],
    [gateway([{ protocol: 'HTTPS', tls: { mode: 'Passthrough' } }]), 'tls.mode Terminate'],
    [gateway([{ protocol: 'HTTPS', tls: {} }]), 'needs certificateRefs'],
    [gateway([{ protocol: 'TLS' }]), 'must have tls.mode'],
    [gateway([{ protocol: 'UDP', hostname: 'a' }]), 'must not have a hostname'],
    [addresses({ value: '::1' }, {}, {}, { type: 'Hostname', value: 'a.example' })],
    [addresses({ value: 'a.example' }), 'must be of type ipv4'],
    [addresses({ type: 'Hostname', value: 'A' }), 'must be a DNS name'],
    [addresses({ value: '192.0.2.1' }, { value: '192.0.2.1' }), 'listed twice'],
    [gateway([{}], { infrastructure: { labels: { 'a.example/b': 'c' } } })],
    [gateway([{}], { infrastructure: { labels: { 'a b': 'c' } } }), 'a key must be'],
  ],
  ListenerSet: [
    [{ parentRef: { name: 'g' }, listeners: gateway([{}]).listeners }],
    [{ listeners: gateway([{}]).listeners }, 'spec.parentRef: Required'],
  ],
  HTTPRoute: [
    [parents({}, { namespace: 'b' }, { namespace: 'c' }, { name: 'h' })],
    [parents({ sectionName: 'a' }, { sectionName: 'b' })],
    [parents({ namespace: 'b' }, { namespace: 'b' }), 'must differ in sectionName'],
    [parents({}, { sectionName: 'a' }), 'must all have a sectionName'],
    [path("/a/.b/..c/%20'/")],
    [path('^a//.*$', 'RegularExpression')],
    [path('a'), "begin with '/'"],
    ...['/a//b', '/./a', '/a/..', '/a%2Fb'].map((one): Case => [path(one), 'empty segment']),
    ...['/a#b', '/a b', '/%2'].map((one): Case => [path(one), 'percent-encode']),
    [matching(64, 64)],
    [matching(64, 64, 1), 'at most 128 matches'],
    [rule({ backendRefs: [{ name: 'web' }] }), 'must have a port'],
    [rule({ backendRefs: [{ name: 'web', group: 'a.example', kind: 'Bucket' }] })],
    [filters(rewrite, mirror(), mirror({ percent: 5 }))],
    [filters({ type: 'CORS' }), 'cors must be set'],
    [filters({ ...redirect, cors: {} }), 'cors must be set'],
    [filters(redirect, redirect), 'only one RequestRedirect'],
    [filters(redirect, rewrite), 'not both'],
    [filters(mirror({ percent: 1, fraction: { numerator: 1 } })), 'not both'],
    [filters(mirror({ fraction: { numerator: 101 } })), 'must not exceed'],
    [rule({ filters: [redirect], backendRefs: [web] }), 'must not have backendRefs'],
    [rule({ filters: [rewrite], matches: [{}, {}] }), 'exactly one match'],
    [
      rule({
        backendRefs: [{ ...web, filters: [rewrite] }],
        matches: [{ path: { type: 'Exact' } }],
      }),
      'exactly one match',
    ],
    [cors('https://*.example:8443', 'http://a.example')],
    [cors('*', 'http://a.example'), 'only item'],
    [rule({ timeouts: { request: '0s', backendRequest: '1h' } })],
    [rule({ timeouts: { request: '1m', backendRequest: '61s' } }), 'not be longer'],
    [rule({ retry: { codes: [502, 503], attempts: 2, backoff: '100ms' } })],
    [rule({ retry: { codes: [200] } }), 'greater than or equal to 400'],
  ],
  GRPCRoute: [
    [method({ service: 'shop.v1.Cart', method: 'Add' })],
    [method({ type: 'RegularExpression', service: 'shop[.].*' })],
    [method({}), 'set service, method or both'],
    [method({ service: 'a/b' }), 'the service of an Exact match'],
    [method({ method: 'a.b' }), 'the method of an Exact match'],
    [filters({ type: 'URLRewrite' }), 'Unsupported value'],
  ],
  TLSRoute: [
    [{ ...stream, hostnames: ['*.example'] }],
    [stream, 'spec.hostnames: Required'],
    [{ ...stream, hostnames: ['192.0.2.1'] }, 'not be an IP address'],
  ],
  TCPRoute: [[stream], [{ rules: [...stream.rules, ...stream.rules] }, 'at most 1 item']],
  UDPRoute: [[stream], [rule({}), 'backendRefs: Required']],
  ReferenceGrant: [
    [{ from: [{ group: '', kind: 'A', namespace: 'a' }], to: [{ group: '', kind: 'B' }] }],
    [{ from: [], to: [] }, 'at least 1 items'],
  ],
  BackendTLSPolicy: [
    [policy({ ...system, subjectAltNames: [{ type: 'URI', uri: 'spiffe://a/b' }] })],
    [policy({ ...system, subjectAltNames: [{ type: 'URI' }] }), 'uri must be set'],
    [policy({}), 'set either'],
    [policy({ ...system, caCertificateRefs: [{ group: '', kind: 'A', name: 'a' }] }), 'set either'],
  ],
};

t.test('gateway definitions: a change needs a new revision', async (t) => {
  const text = canonicalJson(ALL_GATEWAY_KINDS.map(definitionOf));
  const digest = createHash('sha256').update(text).digest('hex').slice(0, 12);
  t.same([REVISION, digest], [1, '3ec74981ae51'], 'or existing clusters keep the old ones');
});

t.test('gateway definitions: objects', async (t) => {
  const api = await startServer(t);
  await api.createNamespace();
  for (const kind of ALL_GATEWAY_KINDS) {
    await api.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', definitionOf(kind));
  }
  const urlOf = (kind: GatewayKind, version = 'v1') => {
    const { scope, names } = definitionOf(kind).spec;
    const place = scope === 'Cluster' ? '' : 'namespaces/default/';
    return `/apis/${GATEWAY_GROUP}/${version}/${place}${names.plural}`;
  };
  const create = (kind: GatewayKind, spec: object, version = 'v1') => {
    const apiVersion = `${GATEWAY_GROUP}/${version}`;
    const body = { apiVersion, kind, metadata: { generateName: 'a-' }, spec };
    return api.ask(`${urlOf(kind, version)}?fieldValidation=Strict`, { method: 'POST', body });
  };

  t.test('fit ones are accepted, unfit ones refused with the reason', async (t) => {
    for (const kind of ALL_GATEWAY_KINDS) {
      for (const [spec, refusal] of CASES[kind]) {
        const { code, body } = await create(kind, spec);
        const wanted = refusal === undefined ? { code: 201 } : { code: 422, message: refusal };
        t.match({ code, message: body.message }, wanted, `${kind}: ${refusal ?? 'fit'}`);
      }
    }
  });

  t.test('they get defaults', async (t) => {
    const route = await create('HTTPRoute', { ...parents({}), ...stream });
    t.same(route.body.spec, {
      parentRefs: [{ group: GATEWAY_GROUP, kind: 'Gateway', name: 'g' }],
      rules: [
        {
          matches: [{ path: { type: 'PathPrefix', value: '/' } }],
          backendRefs: [{ ...web, group: '', kind: 'Service', weight: 1 }],
        },
      ],
    });
    const { spec, status } = (await create('Gateway', gateway([{}]))).body;
    t.same(spec.listeners[0].allowedRoutes, { namespaces: { from: 'Same' } });
    t.match(status.conditions, [{ type: 'Accepted', status: 'Unknown' }, { type: 'Programmed' }]);
  });

  t.test('a route that only v1alpha2 allows takes a status in v1', async (t) => {
    const created = await create(
      'TLSRoute',
      { rules: [stream.rules, stream.rules].flat() },
      'v1alpha2',
    );
    t.match(created.headers['warning'], 'v1alpha2 TLSRoute is deprecated');
    const url = `${urlOf('TLSRoute')}/${created.body.metadata.name}`;
    const body = { ...(await api.ask(url)).body, status: { parents: [] } };
    const updated = await api.ask(`${url}/status`, { method: 'PUT', body });
    t.match(updated, { code: 200, body: { status: { parents: { length: 0 } } } });
  });
});
