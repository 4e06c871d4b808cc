import t from 'tap';
import { reviewSpec } from '../../../../src/features/chaos/kinds/review.ts';
import { fieldErrorText } from '../../../../src/resources/common/field-errors.ts';

const PODS = { labelSelectors: { app: 'web' } };
const KILL = {
  name: 'kill',
  kind: 'PodChaos',
  spec: { action: 'pod-kill', mode: 'one', selector: PODS },
};
const HTTP = { http: { url: 'http://web/' } };

const review = (probe: object, rest: object = {}) =>
  reviewSpec(
    'GameDay',
    structuredClone({ steadyState: [{ name: 'p', ...probe }], faults: [KILL], ...rest }),
    'shop',
  );

t.test('game day: a wrong spec is refused with its field and the remedy', async (t) => {
  const lasting = { ...KILL, spec: { ...KILL.spec, action: 'pod-failure' } };
  for (const [probe, rest, error] of [
    [{}, {}, /steadyState\[0\]: .*exactly one of http, tcp/],
    [{ ...HTTP, tcp: { address: 'web:80' } }, {}, /exactly one of/],
    [{ http: { url: 'web/health' } }, {}, /http.url: .*such as http:/],
    [{ http: { url: 'file:///tmp/x' } }, {}, /http.url: /],
    [{ http: { url: 'http://me:pw@web/' } }, {}, /http.url: Invalid value: "web": .*Authorization/],
    [{ http: { url: 'http://web/', statusCode: '299-200' } }, {}, /statusCode: .*range/],
    [{ http: { url: 'http://web/', headers: { A: ['x\r\ny'] } } }, {}, /headers: .*printable/],
    [
      { http: { url: 'http://web/', headers: { 'Content-Length': ['1'] } } },
      {},
      /set by the probe/,
    ],
    [
      { http: { url: 'http://web/', from: { labelSelectors: {} } } },
      {},
      /from.labelSelectors: Required/,
    ],
    [{ tcp: { address: 'web' } }, {}, /tcp.address: .*host:port/],
    [{ ...HTTP, maxErrors: 1 }, {}, /maxErrors: Forbidden: .*no such field/],
    [{ ...HTTP, interval: '1ms' }, {}, /interval: .*from 50ms to 1m/],
    [{ ...HTTP, interval: '6s' }, {}, /interval: .*steadyFor/],
    [{ ...HTTP, maxLatency: '2s' }, {}, /maxLatency: .*raise timeout/],
    [{ ...HTTP, latencyPercentile: 95 }, {}, /needs maxLatency/],
    [
      { ready: { kind: 'Pod', name: 'a' }, maxLatency: '1s' },
      {},
      /maxLatency: .*http, tcp and exec/,
    ],
    [{ metric: { name: 'queue' } }, {}, /give min, max or both/],
    [{ metric: { name: 'queue', min: 2, max: '500m' } }, {}, /min: .*must not exceed max/],
    [{ metric: { name: 'queue', max: 'many' } }, {}, /max: .*quantity/],
    [HTTP, { recovery: '60' }, /spec.recovery: .*duration/],
    [HTTP, { faults: [KILL, KILL] }, /faults\[1\].name: Duplicate/],
    [HTTP, { faults: [lasting] }, /faults\[0\].spec.duration: Required .*must end/],
    [
      HTTP,
      { faults: [{ ...KILL, spec: { ...KILL.spec, mode: 'some' } }] },
      /faults\[0\].spec.mode/,
    ],
  ] as const) {
    const errors = review(probe, rest).errors.map(fieldErrorText);
    t.ok(errors.length === 1 && error.test(errors.join()), `${error}: ${errors}`);
  }
});

t.test('game day: a probe needs the right with which its author could do the same', async (t) => {
  const at = (url: string, more: object = {}) => ({ http: { url, ...more } });
  for (const [probe, right] of [
    [at('http://web:8080/'), 'get services/proxy shop web'],
    [at('https://WEB.shop/', { method: 'POST' }), 'create services/proxy shop web'],
    [at('http://web.other.svc.cluster.local./'), 'get services/proxy other web'],
    [{ tcp: { address: 'db-0.db.other.svc:5432' } }, 'get services/proxy other db'],
    [at('http://web.other.svc/', { from: PODS }), 'create pods/exec shop'],
    [{ exec: { ...PODS, command: ['true'] } }, 'create pods/exec shop'],
    [{ ready: { kind: 'StatefulSet', name: 'db' } }, 'get statefulsets shop db'],
    [{ metric: { name: 'queue', max: 1 } }, 'create horizontalpodautoscalers shop'],
    [at('http://web.other/'), '* *'],
    [at('http://web.shop.svc.example/'), '* *'],
    [at('http://192.0.2.1/', { from: PODS }), '* *'],
    [at('http://3221225985/'), '* *'],
    [{ tcp: { address: '[2001:db8::1]:80' } }, '* *'],
  ] as const) {
    const { errors, needs } = review(probe);
    const own = needs.filter(({ field }) => field.startsWith('spec.steadyState'));
    const texts = own.map(({ verb, resource, namespace, name }) =>
      [verb, resource, namespace, name].join(' ').trim(),
    );
    t.same([errors, texts], [[], [right]], JSON.stringify(probe));
  }
});

t.test(
  'status check: its URL needs the same rights, and its thresholds must be reachable',
  async (t) => {
    const check = (url: string, rest: object = {}) =>
      reviewSpec(
        'StatusCheck',
        { http: { url, criteria: { statusCode: '200' } }, ...rest },
        'shop',
      );
    t.match(check('http://web/'), {
      errors: { length: 0 },
      needs: [{ resource: 'services/proxy' }],
    });
    t.match(check('http://192.0.2.1/').needs, [{ verb: '*', field: 'spec.http.url' }]);
    t.match(check('http://web/', { recordsHistoryLimit: 2 }).errors, [
      { field: 'spec.failureThreshold' },
    ]);
    t.match(reviewSpec('StatusCheck', {}, 'shop').errors, [{ field: 'spec.http' }]);
  },
);
