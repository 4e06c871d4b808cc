/** What a worker keeps on its disk for a start while it is cut off. */

import { readdir, readFile, writeFile } from 'node:fs/promises';
import t from 'tap';
import { TokenManager } from '../../agents/node/pods/volumes/tokens.ts';
import { failure } from '../../src/api/status.ts';
import { ClusterKey } from '../../src/encryption/cluster-key.ts';
import { silentLogger as log } from '../../src/lib/logger.ts';
import type { Pod } from '../../src/resources/generated/kinds.ts';
import { TOKEN_KEY_ID } from '../../src/workers/followed.ts';
import { type Copy, createCopy } from '../../src/workers/worker/copy.ts';
import { SavedCopy } from '../../src/workers/worker/saved-copy.ts';
import { savedTokens } from '../../src/workers/worker/saved-tokens.ts';
import { operationOf } from '../../src/workers/worker/session.ts';
import { scratch } from '../support/data-dir.ts';
import { until } from '../support/until.ts';
import { VirtualClock } from '../support/virtual-clock.ts';

const SECRET = '/core/secrets/default/a';
const newVault = () => ClusterKey.generate().localCipher('test');
const vault = newVault();
const emptyCopy = () => createCopy(log, async () => {});
const set = (copy: Copy, key: string, value: object | null) =>
  copy.mirror([operationOf([key, value && Buffer.from(JSON.stringify(value))])]);

async function start(path: string, cipher = vault) {
  const [copy, clock] = [emptyCopy(), new VirtualClock()];
  const saved = new SavedCopy({ copy, vault: cipher, clock, log }, path);
  await saved.open();
  return { copy, clock, saved };
}

t.test(
  'saved copy: a change is on the disk a second later, encrypted, with its checksum',
  async (t) => {
    const path = `${await scratch(t)}/copy`;
    const { copy, clock } = await start(path);
    t.equal(clock.msToNext(), undefined, 'an unchanged copy is not written');
    set(copy, SECRET, { word: 'sesame' });
    clock.advance(1000);
    await until(async () => (await start(path)).copy.get(SECRET) !== undefined);
    t.equal((await start(path)).copy.get(SECRET)?.checksum, copy.get(SECRET)?.checksum);
    t.notMatch(await readFile(path, 'latin1'), /sesame|secrets/);
  },
);

t.test('saved copy: a large one waits longer, and a stop saves it at once', async (t) => {
  const path = `${await scratch(t)}/copy`;
  const first = await start(path);
  set(first.copy, SECRET, { word: 'x'.repeat(500_000) });
  t.ok((first.clock.msToNext() ?? 0) >= 10_000);
  await first.saved.close();
  const second = await start(path);
  t.equal(second.copy.count('/'), 1);
  set(second.copy, SECRET, null);
  await second.saved.close();
  t.equal((await start(path)).copy.count('/'), 0);
});

t.test(
  'saved copy: a large one is encrypted in parts, and holds the state of one moment',
  async (t) => {
    const path = `${await scratch(t)}/copy`;
    const sizes: number[] = [];
    const cipher: typeof vault = Object.assign(Object.create(null), {
      decrypt: (place: string, bytes: Uint8Array) => vault.decrypt(place, bytes),
      encrypt(place: string, bytes: Uint8Array) {
        sizes.push(bytes.length);
        set(copy, `${SECRET}399`, null);
        return vault.encrypt(place, bytes);
      },
    });
    const { copy, saved } = await start(path, cipher);
    for (let n = 100; n < 400; n++) set(copy, `${SECRET}${n}`, { word: 'x'.repeat(10_000) });
    await saved.close();
    t.ok(Math.max(...sizes) < 300_000, `parts of ${sizes}`);
    t.equal((await start(path)).copy.count('/'), 300);
    const bytes = await readFile(path);
    await writeFile(path, bytes.subarray(0, 4 + bytes.readUInt32BE(0)));
    t.equal((await start(path)).copy.count('/'), 0, 'the first part alone counts as damaged');
  },
);

t.test("saved copy: a damaged file, or another machine's, counts as missing", async (t) => {
  const path = `${await scratch(t)}/copy`;
  const { copy, saved } = await start(path);
  set(copy, SECRET, {});
  await saved.close();
  t.equal((await start(path, newVault())).copy.count('/'), 0);
  const bytes = await readFile(path);
  for (const length of [0, 3, bytes.length - 1]) {
    await writeFile(path, bytes.subarray(0, length));
    t.equal((await start(path)).copy.count('/'), 0, `${length} bytes`);
  }
});

t.test('saved tokens: the last one serves only the same request, without a replica', async (t) => {
  const root = await scratch(t);
  const copy = emptyCopy();
  set(copy, TOKEN_KEY_ID, { id: 'first' });
  let [issued, code] = [0, 200];
  const requestToken = async () => {
    if (code !== 200)
      throw failure(
        code,
        code === 403 ? 'Forbidden' : 'ServiceUnavailable',
        `refused with ${code}`,
      );
    return { token: `token ${++issued}`, expiresAtMs: 1 };
  };
  const directoryOf = (uid: string) => `${root}/${uid}`;
  const create = (change: object = {}) =>
    savedTokens({ client: { requestToken }, copy, vault, log, directoryOf }).create(
      {
        namespace: 'default',
        serviceAccount: 'app',
        pod: { name: 'web', uid: 'u' },
        audiences: [],
        expirationSeconds: 600,
        ...change,
      },
      new AbortController().signal,
    );
  await create();
  await create();
  const [file] = await readdir(directoryOf('u'));
  t.notMatch(await readFile(`${directoryOf('u')}/${file}`, 'latin1'), /token/);
  code = 503;
  t.match(await create(), { token: 'token 2', expiresAtMs: 1 });
  await t.rejects(create({ audiences: ['vault'] }), { message: 'refused with 503' });
  await t.rejects(create({ pod: { name: 'web', uid: 'v' } }), { message: 'refused with 503' });
  code = 403;
  await t.rejects(create(), { message: 'refused with 403' });
});

t.test(
  'saved tokens: a worker that is cut off amid a rotation starts its pod, and renews the token later',
  async (t) => {
    const root = await scratch(t);
    const [copy, clock] = [emptyCopy(), new VirtualClock()];
    let token: string | undefined = 'of the first key';
    const requestToken = async () => {
      if (token === undefined) throw failure(503, 'ServiceUnavailable', 'cut off');
      return { token, expiresAtMs: clock.nowMs() + 3_600_000 };
    };
    const components = { client: { requestToken }, copy, vault, log, directoryOf: () => root };
    const reboot = () => new TokenManager(savedTokens(components), clock);
    const pod = { metadata: { name: 'web', uid: 'u' }, spec: {} } as Pod;
    const tokenOf = async (manager: TokenManager) =>
      (await manager.tokenFor(pod, { key: 'token' }, new AbortController().signal)).token;
    set(copy, TOKEN_KEY_ID, { id: 'first' });
    await tokenOf(reboot());
    set(copy, TOKEN_KEY_ID, { id: 'second' });
    token = undefined;
    const manager = reboot();
    t.equal(await tokenOf(manager), 'of the first key');
    token = 'of the second key';
    t.equal(await tokenOf(manager), 'of the second key');
  },
);
