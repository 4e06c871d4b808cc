/** The final audit of a chaos run, on hosts that each have one thing wrong. */

import t from 'tap';
import { audit } from '../../../src/lab/chaos/audit.ts';
import type { Possible } from '../../../src/lab/chaos/ledger.ts';

/** The value and the revision of each ConfigMap. */
type Content = Record<string, readonly [value: number, revision: number] | undefined>;
/** Differences of host b, and of what the clients have recorded. */
type Case = {
  readonly content?: Content;
  readonly pods?: { readonly code?: number; readonly text?: string };
  readonly possible?: readonly Possible[];
  readonly watched?: string;
  readonly untold?: readonly number[];
};

const CONTENT: Content = { book: [1, 5], 'register-0': [1, 6] };
const UNSURE = [{ value: 1, revision: 5 }, { value: 2 }, { value: undefined }];

async function findingsOf(given: Case): Promise<string[]> {
  const {
    content,
    pods,
    possible = [{ value: 1, revision: 5 }],
    watched = '5',
    untold = [],
  } = given;
  const client = {
    json: async (host: string) => ({
      metadata: { resourceVersion: '9' },
      items: Object.entries({ ...CONTENT, ...(host === 'b' && content) }).flatMap(([name, one]) =>
        one
          ? { metadata: { name, resourceVersion: `${one[1]}` }, data: { value: `${one[0]}` } }
          : [],
      ),
    }),
    call: async (host: string, path: string) => ({
      code: 200,
      text: '',
      ...(host === 'b' && path.includes('/pods') && pods),
    }),
  };
  const clients = {
    ledgers: [{ entries: [{ name: 'book', possible }] }],
    newestRegisters: () => [['register-0', 6]],
    follower: { known: new Map(Object.entries({ book: watched, 'register-0': '6' })) },
    untold: () => untold,
  };
  const { lost, wrong } = await audit({
    cluster: { hosts: ['a', 'b'] },
    client,
    clients,
    namespace: 'n',
  } as never);
  return [...lost, ...wrong];
}

const CASES: readonly (readonly [Case, ...findings: string[]])[] = [
  [{}],
  [{ content: { book: undefined } }, 'b: book is absent, expected 1'],
  [{ content: { book: [2, 7] } }, 'b: book is 2, expected 1'],
  [{ content: { book: [2, 7] }, possible: UNSURE }],
  [{ content: { book: undefined }, possible: UNSURE }],
  [{ content: { book: [1, 7] } }, 'b: book is at revision 7, acknowledged at 5'],
  [{ content: { ghost: [1, 7] } }, "b: ghost is in nobody's books"],
  [{ content: { 'register-0': [0, 4] } }, 'b: register-0 is at revision 4, 6 was acknowledged'],
  [{ pods: { code: 410 } }, '/api/v1/namespaces/n/pods at 9 is answered with 200, 410'],
  [{ pods: { text: 'other' } }, '/api/v1/namespaces/n/pods at 9 is not the same on every host'],
  [{ watched: '4' }, 'the watcher knows book at 4, listed is 5'],
  [{ untold: [5] }, 'the watcher was never told of revision 5'],
];

t.test('chaos: the audit names each loss and difference, and nothing else', async (t) => {
  // The time that a watcher has to catch up passes at once.
  let nowMs = 0;
  t.capture(performance, 'now', () => {
    nowMs += 60_000;
    return nowMs;
  });
  for (const [given, ...expected] of CASES)
    t.strictSame(await findingsOf(given), expected, JSON.stringify(given));
});
