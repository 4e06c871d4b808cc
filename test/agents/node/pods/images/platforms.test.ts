/** Images of other architectures: which can run, and the names that an archive gives them. */

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import t from 'tap';
import { plainName, platformTag } from '../../../../../agents/node/pods/images/names.ts';
import { withPlatformTags } from '../../../../../agents/node/pods/images/platform-archive.ts';
import { canRun } from '../../../../../agents/node/pods/images/platforms.ts';
import { canonicalName } from '../../../../../src/resources/core/pod/image-name.ts';
import { ARCHITECTURE, layeredImage } from '../../../../support/layered-image.ts';
import {
  multiPlatformArchive,
  OTHER_ARCHITECTURE as OTHER,
} from '../../../../support/platform-archives.ts';
import { testdir } from '../../../../support/testdir.ts';
import { MemoryImages } from '../memory-images.ts';

const { signal } = new AbortController();
const OWN_NAME = canonicalName('app:1');
const OTHER_NAME = canonicalName(`app:1--linux-${OTHER}`);

const prepared = (archive: Buffer, hasOwn = false) =>
  withPlatformTags(
    Readable.from([archive.subarray(0, 7), archive.subarray(7)]),
    async () => hasOwn,
  );

/** The ids by name, after a load. */
async function load(archive: Buffer, hasOwn = false): Promise<object> {
  const store = new MemoryImages();
  await store.load(prepared(archive, hasOwn), signal);
  const images = await store.list(signal);
  return Object.fromEntries(
    images.flatMap(({ id, tags }) => tags.map((tag) => [canonicalName(tag), id])),
  );
}

t.test('platforms: a platform tag is a valid tag, and leads back to its name', async (t) => {
  t.equal(platformTag('host:5000/app', 'arm64'), 'host:5000/app:latest--linux-arm64');
  t.equal(plainName('app:1--linux-arm64'), 'app:1');
  t.equal(platformTag(`app:${'v'.repeat(128)}`, 'amd64')?.length, 'app:'.length + 128);
  for (const name of ['sha256:12', 'app@sha256:12', 'app:1--linux-amd64'])
    t.equal(platformTag(name, 'arm64'), undefined, name);
});

t.test('platforms: another architecture runs only with an enabled emulator', async (t) => {
  const handler = (state: string, machine: string) =>
    `${state}\ninterpreter /usr/bin/qemu\nflags: F\noffset 0\nmagic 7f454c460201010000000000000000000200${machine}\nmask ff\n`;
  const binfmt = testdir(t, {
    riscv: handler('enabled', 'f300'),
    ppc: handler('disabled', '1500'),
  });
  const runs = (architecture?: string) => canRun({ architecture }, binfmt);
  const narrow = ARCHITECTURE === 'amd64' ? '386' : 'arm';
  for (const one of [undefined, ARCHITECTURE, narrow, 'riscv64']) t.ok(await runs(one), `${one}`);
  for (const one of [OTHER, 'ppc64le', 'unknown']) t.notOk(await runs(one), one);
});

t.test("platforms: of an index, this machine's image gets the name, in any order", async (t) => {
  const content = randomBytes(2 * 1024 * 1024);
  for (const order of [
    [OTHER, 's390x', ARCHITECTURE],
    [ARCHITECTURE, OTHER],
  ]) {
    const { archive, ids } = await multiPlatformArchive('app:1', order, { content });
    t.strictSame(await load(archive), { [OWN_NAME]: ids[ARCHITECTURE], [OTHER_NAME]: ids[OTHER] });
  }
});

t.test("platforms: another machine's image does not take the name from this one's", async (t) => {
  const { archive, id } = await layeredImage('app:1', [{ file: 'x' }], OTHER);
  t.strictSame(await load(archive, true), { [OTHER_NAME]: id });
  t.strictSame(await load(archive, false), { [OWN_NAME]: id, [OTHER_NAME]: id });
});

t.test('platforms: other archives keep their lists, and a broken one fails', async (t) => {
  const { archive, ids } = await multiPlatformArchive('app:1', [ARCHITECTURE, 's390x']);
  t.strictSame(await load(archive), { [OWN_NAME]: ids[ARCHITECTURE] });
  t.match(String(await buffer(prepared(archive))), 'imageLayoutVersion');
  const packed = randomBytes(5_000);
  t.strictSame(await buffer(prepared(packed)), packed);
  await t.rejects(buffer(prepared(archive.subarray(0, 700))), /Unexpected end/);
  async function* failing() {
    yield archive.subarray(0, 700);
    throw new Error('the upload was cut');
  }
  await t.rejects(buffer(withPlatformTags(failing(), async () => false)), /upload was cut/);
});
