/** Shared parameters in a backend's OpenAPI v2 document, which are written out at each use. */

import t from 'tap';
import { extractPart } from '../../../src/api/aggregation/openapi-v2.ts';
import { objectPieces } from '../../../src/api/openapi/members.ts';
import { atOnce } from '../../../src/lib/event-loop/time-budget.ts';

const PREFIX = '/apis/example.com/v1';
const PATH = `${PREFIX}/things`;
const shared = (name: string) => ({ $ref: `#/parameters/${name}` });

function partOf(used: readonly object[], parameters: object) {
  const definitions = { Thing: { type: 'object' }, Unused: { type: 'object' } };
  const paths = { [PATH]: { post: { parameters: used } } };
  return atOnce(extractPart({ paths, parameters, definitions }, PREFIX));
}

t.test('aggregated OpenAPI: a shared parameter brings its definition', async (t) => {
  const body = { name: 'body', in: 'body', schema: { $ref: '#/definitions/Thing' } };
  const { paths, definitions } = partOf([shared('body')], { body });
  const text = Buffer.concat(objectPieces(paths)).toString();
  t.strictSame(JSON.parse(text), { [PATH]: { post: { parameters: [body] } } });
  t.strictSame([...definitions.keys()], ['Thing']);
});

t.test('aggregated OpenAPI: shared parameters may not refer to each other', async (t) => {
  const leaf = { name: 'a', in: 'query' };
  for (const outer of [shared('leaf'), { ...leaf, 'x-more': [shared('leaf'), shared('leaf')] }]) {
    t.throws(() => partOf([shared('outer')], { outer, leaf }), { message: /#\/parameters\/leaf/ });
  }
});

t.test('aggregated OpenAPI: a part is refused before it has grown too large', async (t) => {
  const large = { name: 'a', in: 'query', description: 'a'.repeat(1024 * 1024) };
  const used = Array.from({ length: 600 }, () => shared('large'));
  t.throws(() => partOf(used, { large }), { message: /^more than \d+ bytes/ });
});
