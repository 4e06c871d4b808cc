import t from 'tap';
import { ExpressionScope } from '../../../src/resources/admissionregistration/expression-scope.ts';
import {
  bindFacts,
  compileMutation,
} from '../../../src/resources/admissionregistration/request-expressions.ts';
import { messagesToMaps, plainJson } from '../../../src/resources/cel/message-literals.ts';

t.test('messages: message literals become maps, other text is unchanged', async (t) => {
  const cases: readonly [string, string][] = [
    ['Object{}', '{}'],
    ['Object{spec: Object.spec{replicas: 1}}', '{"spec": {"replicas": 1}}'],
    ['[JSONPatch{op: "add", path: "/a", value: 1}]', '[{"op": "add", "path": "/a", "value": 1}]'],
    ['Object.a{b : x ? y : z, c: f(g, h)}', '{"b": x ? y : z, "c": f(g, h)}'],
    ['Object.a{m: {"k": v, w: u}, n: [1, k]}', '{"m": {"k": v, w: u}, "n": [1, k]}'],
    ['Object{?a: optional.of(1)}', '{"?a": optional.of(1)}'],
    ['Object{dash__dash__ed: 1, __namespace__: 2}', '{"dash-ed": 1, "namespace": 2}'],
    [
      `"Object{a: 1}" + 'Object{a: 1}' // Object{a: 1}`,
      `"Object{a: 1}" + 'Object{a: 1}' // Object{a: 1}`,
    ],
    ['object.Object{', 'object.Object{'],
  ];
  for (const [expression, expected] of cases) t.equal(messagesToMaps(expression), expected);
});

t.test('messages: expressions with message literals yield JSON', async (t) => {
  const facts = { object: { spec: { replicas: 2 } }, oldObject: null, request: {} };
  const value = (expression: string) => compileMutation(expression)(bindFacts(facts));
  t.strictSame(
    value('Object{spec: Object.spec{replicas: object.spec.replicas + 1, ?gone: optional.none()}}'),
    { kind: 'value', value: { spec: { replicas: 3 } } },
  );
  t.strictSame(value('[JSONPatch{op: "test", path: "/a/" + jsonpatch.escapeKey("b/c~")}]'), {
    kind: 'value',
    value: [{ op: 'test', path: '/a/b~1c~0' }],
  });
  const scope = new ExpressionScope();
  t.equal(scope.mutationFault('Object{a: 1}'), undefined);
  t.match(scope.mutationFault('Object{a: }'), /^compilation failed/);
  t.match(scope.mutationFault('nothing'), /undeclared reference to 'nothing'/);
  t.throws(() => plainJson(new URL('http://a')), /no form in JSON/);
});
