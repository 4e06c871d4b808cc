import t from 'tap';
import { putRecord } from '../../src/membership/members.ts';
import { ParseCache, type Parsed } from '../../src/store/parse-cache.ts';
import { StoredVersion } from '../../src/store/stored-version.ts';
import type { Revision } from '../../src/store/types.ts';
import { createLocalStore } from '../support/local-store.ts';

class Text implements Parsed {
  readonly textBytes: number;
  held = true;
  used = false;
  isOutdated = false;

  constructor(textBytes: number) {
    this.textBytes = textBytes;
  }

  takeUsed(): boolean {
    const { used } = this;
    this.used = false;
    return used;
  }

  forget(): void {
    this.held = false;
  }
}

t.test('parse cache: keeps the newest within its budget', async (t) => {
  const cache = new ParseCache(1_000);
  const texts = Array.from({ length: 20 }, () => new Text(100));
  for (const text of texts) cache.add(text);
  t.equal(cache.bytes, 1_000);
  t.strictSame(
    texts.map(({ held }) => held),
    texts.map((_, at) => at >= 10),
  );
});

t.test('parse cache: used objects stay, for as long as they are used', async (t) => {
  const cache = new ParseCache(1_000);
  const busy = new Text(100);
  cache.add(busy);
  for (let n = 0; n < 10_000; n++) {
    busy.used = true;
    cache.add(new Text(100));
  }
  t.ok(busy.held);
  for (let n = 0; n < 30; n++) cache.add(new Text(100));
  t.notOk(busy.held);
});

t.test('parse cache: outdated versions take an eighth, and displace no others', async (t) => {
  const cache = new ParseCache(8_000);
  const current = new Text(100);
  cache.add(current);
  for (let n = 0; n < 1_000; n++) {
    const text = new Text(100);
    text.isOutdated = n % 2 === 0;
    cache.add(text);
    if (n % 2 === 0) continue;
    text.isOutdated = true;
    cache.noteOutdated(text);
  }
  t.ok(cache.bytes <= 1_100, `${cache.bytes} bytes`);
  t.ok(current.held);
});

t.test('parse cache: the two versions of a large deletion stay until the next one', async (t) => {
  const cache = new ParseCache(8_000);
  const versions = [new Text(2_000), new Text(2_000), new Text(2_000)];
  const held = versions.map((version) => {
    version.isOutdated = true;
    cache.add(version);
    return versions.filter((one) => one.held && one.isOutdated).length;
  });
  t.strictSame(held, [1, 2, 2]);
  t.strictSame([versions[0]?.held, cache.bytes], [false, 4_000]);
});

t.test('parse cache: the store tells it of replaced and deleted objects', async (t) => {
  const store = createLocalStore();
  const key = '/test/one';
  const put = () => store.transact({ checks: [], operations: [putRecord(key, {})] });
  await put();
  const first = store.get(key);
  await put();
  const second = store.get(key);
  t.match([first, second], [{ isOutdated: true }, { isOutdated: false }]);
  await store.transact({ checks: [], operations: [{ op: 'delete', key }] });
  t.match(second, { isOutdated: true });
});

t.test('parse cache: it can be cleared, and continues', async (t) => {
  const cache = new ParseCache(1_000);
  const texts = [new Text(100), new Text(100)];
  for (const text of texts) cache.add(text);
  cache.clear();
  t.equal(cache.bytes, 0);
  t.notOk(texts.some(({ held }) => held));
  const later = Array.from({ length: 11 }, () => new Text(100));
  for (const text of later) cache.add(text);
  t.strictSame([later[0]?.held, later[1]?.held], [false, true]);
});

t.test('parse cache: an object larger than the budget is not kept', async (t) => {
  const cache = new ParseCache(1_000);
  const large = new Text(5_000);
  cache.add(large);
  t.notOk(large.held);
  t.equal(cache.bytes, 0);
});

t.test('stored version: parsed once while it is in use, and again after that', async (t) => {
  const version = (text: string) =>
    new StoredVersion({
      key: '/x',
      revision: 1 as Revision,
      createRevision: 1 as Revision,
      bytes: Buffer.from(JSON.stringify({ text })),
      revisionOffset: -1,
    });
  const one = version('one');
  const first = one.object;
  t.equal(one.object, first);
  const filler = 'x'.repeat(1024 * 1024);
  for (let n = 0; n < 70; n++) version(`${n}${filler}`).object;
  t.not(one.object, first, 'forgotten meanwhile');
  t.same(one.object, first);
});
