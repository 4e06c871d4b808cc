/** Which files count as a copy, and which of them a node removes. No daemon runs. */

import { existsSync } from 'node:fs';
import t from 'tap';
import { CopyFiles } from '../../../../src/features/volumes/node/copy-files.ts';
import { VolumeKeeper } from '../../../../src/features/volumes/node/volume-keeper.ts';
import { silentLogger } from '../../../../src/lib/logger.ts';
import { testdir } from '../../../support/testdir.ts';
import { VirtualClock } from '../../../support/virtual-clock.ts';
import { after, broken, dropped, healthy, restored, three } from '../kinds/histories.ts';

const { signal } = new AbortController();
const disk = { freeBytes: async () => 0, changed() {} };
const record = (more: object = {}) =>
  JSON.stringify({ id: 'disk', volumeUid: 'uid', cluster: 'here', sizeBytes: 4, ...more });
const copy = (text: string) => ({ image: 'rows', 'copy.json': text });

/** Makes one step as the node c, whose files are in `root`. */
function stepOnC(root: string, status: object) {
  const volume = { metadata: { name: 'data', uid: 'uid' }, status };
  // By the cache the volume is gone, and with it the need for any copy.
  const api = { node: 'c', cluster: 'here', read: async () => volume, cached: () => undefined };
  const registration = { maybeAdd: async () => true, remove: async () => {} };
  const clock = new VirtualClock();
  const deps = { api, disk, registration, noteOrphan() {}, clock, log: silentLogger };
  const paths = { name: 'data', copy: `${root}/copy`, run: `${root}/run`, daemons: root };
  return new VolumeKeeper(deps as never, paths).step(signal);
}

t.test('replicated volumes: only a whole image with a whole record is a copy', async (t) => {
  const copies = {
    whole: copy(record()),
    growing: copy(record({ sizeBytes: 3 })),
    truncated: copy(record({ sizeBytes: 5 })),
    unfinished: copy('{}'),
    damaged: copy('{"id'),
    unrecorded: { image: 'rows' },
    imageless: { 'copy.json': record() },
  };
  const root = testdir(t, copies);
  const found: string[] = [];
  for (const name of Object.keys(copies))
    if (await new CopyFiles(`${root}/${name}`, disk).observe()) found.push(name);
  t.strictSame(found, ['whole', 'growing']);
});

t.test(
  'replicated volumes: a node that has no copy by the API keeps what may be needed',
  async (t) => {
    const cases: Record<string, [record: string, status: object, outcome: string]> = {
      'two others are in sync': [record(), healthy, 'more, removed'],
      'one other is in sync': [record(), dropped, 'later, kept'],
      'it is from another cluster': [record({ cluster: 'former' }), healthy, 'idle, kept'],
      'it was never finished': ['{}', healthy, 'gone, removed'],
      'its record is damaged': ['{"id', healthy, 'gone, kept'],
    };
    for (const [name, [text, status, expected]] of Object.entries(cases)) {
      const root = testdir(t, { copy: copy(text) });
      const next = await stepOnC(root, status);
      t.equal(`${next}, ${existsSync(`${root}/copy/image`) ? 'kept' : 'removed'}`, expected, name);
    }
  },
);

t.test('replicated volumes: nothing is cleared away of a copy that the API lists', async (t) => {
  const root = testdir(t, { copy: copy('{}') });
  const status = after(
    three,
    broken('c', 'its file is missing, or is not the one that was in sync'),
  );
  t.equal(await stepOnC(root, status), 'idle');
  t.ok(existsSync(`${root}/copy/image`));
});

t.test('replicated volumes: the files of a daemon stay until it has been stopped', async (t) => {
  for (const [name, stays] of [
    ['session', true],
    ['receiver', true],
    ['other', false],
  ] as const) {
    const root = testdir(t, { run: { [name]: {} } });
    // Nothing is stopped while the volume is in doubt.
    await stepOnC(root, restored);
    t.equal(existsSync(`${root}/run/${name}`), stays, name);
  }
});

t.test('replicated volumes: a temporary copy takes no room from deleted volumes', async (t) => {
  const freeBytes = async (wanted?: number | 'spare') => (wanted === 'spare' ? 0 : Infinity);
  const files = new CopyFiles(`${testdir(t)}/copy`, { ...disk, freeBytes });
  const facts = { volumeUid: 'uid', cluster: 'here', sizeBytes: 4096 };
  await t.rejects(
    files.create(facts, async () => '', { isTemporary: true }),
    /has no room/,
  );
});
