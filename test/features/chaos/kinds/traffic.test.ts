/** The validation of DNSChaos and HTTPChaos. */

import t from 'tap';
import { dnsChaosRules } from '../../../../src/features/chaos/kinds/dns-chaos.ts';
import { httpChaosRules } from '../../../../src/features/chaos/kinds/http-chaos.ts';
import type {
  DnsChaosSpec,
  HttpChaosSpec,
} from '../../../../src/features/chaos/kinds/schemas/pod-faults.ts';

const refusedFields = (parts: object) => {
  const spec = { target: 'Request', port: 80, delay: '1s', ...parts } as HttpChaosSpec;
  return httpChaosRules.validate(spec, 'spec').map(({ field }) => field);
};

t.test('DNSChaos: a pattern is a name with ? and a final *', async (t) => {
  const patterns = ['shop.test', 'db.*', '*', '_sip._tcp.?', '*.test', 'a b', '', 'db-[12]'];
  const errors = dnsChaosRules.validate({ patterns } as unknown as DnsChaosSpec, 'spec');
  t.same(
    errors.map(({ field }) => field),
    [4, 5, 6, 7].map((index) => `spec.patterns[${index}]`),
  );
});

t.test('HTTPChaos: every selector and action is accepted with its target', async (t) => {
  const [headers, pairs] = [{ 'X-A': 'b c' }, [['X-A', 'b']]];
  const body = { type: 'JSON', value: '{"a":null}' };
  const common = { path: '/a/*', method: 'GET', request_headers: headers };
  const replace = { path: '/b', method: 'PUT', body: 'e3\n0=', queries: { ä: '&' }, headers };
  t.same(
    refusedFields({ ...common, replace, patch: { body, queries: pairs, headers: pairs } }),
    [],
  );
  const response = { target: 'Response', code: 200, response_headers: headers };
  t.same(refusedFields({ ...common, ...response, replace: { code: 503, body: '' } }), []);
  t.same(refusedFields({ path: '*', delay: undefined, abort: true, replace: {} }), []);
});

t.test('HTTPChaos: what cannot be carried out is refused by its field', async (t) => {
  const cases: readonly [string, object][] = [
    ['port', { port: undefined }],
    ['port', { port: 65536 }],
    ['tls', { tls: { secretName: 'a' } }],
    ['path', { path: 'api' }],
    ['method', { method: 'get' }],
    ['code', { target: 'Response', code: 99 }],
    ['abort', { delay: undefined, abort: false, patch: { headers: [] } }],
    ['delay', { delay: '100' }],
    ['request_headers', { request_headers: { 'a b': 'c' } }],
    ['replace.path', { replace: { path: '/a HTTP/1.1' } }],
    ['replace.path', { replace: { path: '/a?b' } }],
    ['replace.body', { replace: { body: '{"a":12}' } }],
    ['replace.headers[a]', { replace: { headers: { a: 'b\r\nc: d' } } }],
    ['patch.headers[Content-Length]', { patch: { headers: [['Content-Length', '1']] } }],
    ['patch.queries[0]', { patch: { queries: [['a']] } }],
    ['patch.body.type', { patch: { body: { type: 'XML', value: '{}' } } }],
    ['patch.body.value', { patch: { body: { type: 'JSON', value: '{' } } }],
  ];
  for (const [field, parts] of cases) {
    t.same(refusedFields(parts), [`spec.${field}`], JSON.stringify(parts));
  }
});
