/** Field sets beside a naive twin: plain sets of paths. */

import t from 'tap';
import {
  difference,
  type FieldSet,
  intersection,
  members,
  outside,
  union,
} from '../../../src/api/apply/field-set.ts';
import { canonicalStep, pathText } from '../../../src/api/apply/path-element.ts';
import { atOnce } from '../../../src/lib/event-loop/time-budget.ts';
import { type Random, seededRandom } from '../../../src/lib/random.ts';

const ROUNDS = 2_000;
const STEPS = ['f:a', 'f:b', 'k:{"name":"x"}', 'v:1'];

function paths(set: FieldSet): string[] {
  return [...members(set)].map((path) => path.join('/')).sort();
}

/** A set from its members. */
function setOf(members: Iterable<string>): FieldSet {
  let set: FieldSet = {};
  for (const path of members) {
    const node = path.split('/').reduceRight<FieldSet>((below, step) => ({ [step]: below }), {});
    set = atOnce(union(set, node));
  }
  return set;
}

function draw(random: Random): Set<string> {
  const path = () => Array.from({ length: random.int(1, 3) }, () => random.pick(STEPS)).join('/');
  return new Set(Array.from({ length: random.int(0, 6) }, path));
}

t.test('field sets: operations agree with sets of paths', async (t) => {
  const random = seededRandom(7);
  const isBelow = (path: string, set: ReadonlySet<string>) =>
    [...set].some((other) => path === other || path.startsWith(`${other}/`));
  for (let round = 0; round < ROUNDS; round++) {
    const [a, b] = [draw(random), draw(random)];
    const [left, right] = [setOf(a), setOf(b)];
    const before = JSON.stringify([left, right]);
    const expected = {
      union: [...new Set([...a, ...b])].sort(),
      difference: [...a].filter((path) => !b.has(path)).sort(),
      outside: [...a].filter((path) => !isBelow(path, b)).sort(),
      intersection: [...a].filter((path) => b.has(path)).sort(),
    };
    const found = {
      union: paths(atOnce(union(left, right))),
      difference: paths(atOnce(difference(left, right))),
      outside: paths(atOnce(outside(left, right))),
      intersection: paths(atOnce(intersection(left, right))),
    };
    if (JSON.stringify(found) !== JSON.stringify(expected)) t.same(found, expected, before);
    if (JSON.stringify([left, right]) !== before) t.fail(`a set was modified: ${before}`);
    if (found.difference.length === a.size && atOnce(difference(left, right)) !== left) {
      t.fail(`what does not change is not shared: ${before}`);
    }
  }
});

t.test('field sets: path elements of other writers become canonical', async (t) => {
  t.equal(canonicalStep('k:{"protocol": "TCP", "port":80}'), 'k:{"port":80,"protocol":"TCP"}');
  t.equal(canonicalStep('v:"\\u003cx"'), 'v:"<x"');
  for (const wrong of ['x:y', 'k:[]', 'k:{', 'v:', 'i:-1', '__proto__']) {
    t.equal(canonicalStep(wrong), undefined, wrong);
  }
});

t.test('field sets: paths are formatted as upstream does', async (t) => {
  const path = ['f:spec', 'f:ports', 'k:{"port":80,"protocol":"TCP"}', 'f:name'];
  t.equal(pathText(path), '.spec.ports[port=80,protocol="TCP"].name');
  t.equal(pathText(['f:metadata', 'f:finalizers', 'v:"a"']), '.metadata.finalizers[="a"]');
});
