/** The forms of calls that a replica accepts from an untrusted worker. */

import t from 'tap';
import type { Call } from '../../src/workers/protocol.ts';
import { makeCall } from '../../src/workers/replica/calls.ts';
import { parseCall } from '../../src/workers/replica/parse-call.ts';

type Sample = readonly [method: string, ...args: unknown[]];

const KEY = { namespace: 'default', name: 'web' };
const POD = { name: 'web', uid: '1' };
const SAMPLES: readonly Sample[] = [
  ['get', 'Pod', KEY, {}],
  ['list', 'ResourceSlice', {}],
  ['patch', 'Pod', KEY, { type: 'merge', body: {} }, {}],
  ['delete', 'Pod', KEY, { gracePeriodSeconds: 0, preconditions: { uid: '1' } }],
  ['requestToken', KEY, { audiences: ['api'], expirationSeconds: 600, pod: POD }],
];
const INHERITED_KEYS = ['constructor', '__proto__', 'prototype', 'toString'];

const callOf = ([method, ...args]: Sample): Call => ({
  method: method as Call['method'],
  manager: 'test',
  text: JSON.stringify(args),
});

/** Copies of `value`, in each of which one object is spoilt. A patch's body may hold anything. */
function* spoilt(value: unknown): Iterable<unknown> {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return;
  yield* [[], null, ...INHERITED_KEYS.map((key) => ({ ...value, [key]: {} }))];
  for (const [key, field] of Object.entries(value)) {
    for (const other of key === 'body' ? [[], null] : spoilt(field)) {
      yield { ...value, [key]: other };
    }
  }
}

const isRefused = (sample: Sample): boolean => {
  try {
    parseCall(callOf(sample));
    return false;
  } catch (error) {
    return (error as { status: { code: number } }).status.code === 400;
  }
};

t.test('calls: no object of the arguments may be a list, or have an inherited key', async (t) => {
  for (const [method, ...args] of SAMPLES) {
    t.strictSame(parseCall(callOf([method, ...args])).args, args);
    const faulty = args.flatMap((arg, at) =>
      [...spoilt(arg)].map((other): Sample => [method, ...args.with(at, other)]),
    );
    const accepted = faulty.filter((sample) => !isRefused(sample));
    t.strictSame(accepted, [], `${faulty.length} faulty forms of ${method}`);
  }
});

t.test('calls: an object to write has a name, and any further fields', async (t) => {
  t.notOk(isRefused(['create', 'Pod', { metadata: { ...KEY, labels: {} }, spec: {} }]));
  for (const object of [[], { metadata: [] }, { metadata: { name: '' } }, { metadata: null }]) {
    t.ok(isRefused(['create', 'Pod', object]), JSON.stringify(object));
  }
});

t.test("calls: the patch of a pod's status has no list or inherited key around it", async (t) => {
  const acting = { named: () => ({ patch: () => 'written' }) };
  const components = { client: { as: () => acting } as never, store: { get: () => undefined } };
  const caller = { node: 'w', owns: () => true, isServing: false };
  const patch = (body: unknown) =>
    makeCall(components, caller, callOf(['patch', 'Pod', KEY, { type: 'merge', body }, {}])).catch(
      (error) => error.status.code,
    );
  const metadata = { uid: '1' };
  for (const body of [{}, { status: null }, { metadata, status: { phase: 'Running' } }]) {
    t.equal(await patch(body), 'written');
  }
  for (const body of spoilt({ metadata })) {
    const isObject = body !== null && !Array.isArray(body);
    t.equal(await patch(body), isObject ? 403 : 400, JSON.stringify(body));
  }
});
