import { appendFile, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { gzipSync } from 'node:zlib';
import type Docker from 'dockerode';
import t, { type Test } from 'tap';
import { dockerLogs } from '../../../../../agents/node/pods/runtime/docker/docker-logs.ts';
import {
  type ReadLogOptions,
  readLog,
} from '../../../../../agents/node/pods/runtime/logs/log-reader.ts';
import { seededRandom } from '../../../../../src/lib/random.ts';

/** Writes and rotates as Docker's json-file driver does. */
class Writer {
  readonly path: string;
  readonly #filesMax: number;
  #second = 0;

  constructor(directory: string, filesMax = 2) {
    this.path = `${directory}/x-json.log`;
    this.#filesMax = filesMax;
  }

  async write(...texts: readonly string[]): Promise<void> {
    const entries = texts.map((log) => {
      const time = new Date(1_000_000_000_000 + 1000 * this.#second++).toISOString();
      // Docker drops zeros at the end of the fraction.
      return `${JSON.stringify({ log, stream: 'stdout', time: time.replace('.000Z', 'Z') })}\n`;
    });
    await appendFile(this.path, entries.join(''));
  }

  async rotate({ packs = false } = {}): Promise<void> {
    const name = (age: number) => (age === 0 ? this.path : `${this.path}.${age}`);
    for (let age = this.#filesMax - 1; age > 0; age--) {
      await rename(name(age - 1), name(age)).catch(() => {});
      await rename(`${name(age - 1)}.gz`, `${name(age)}.gz`).catch(() => {});
    }
    await writeFile(this.path, '');
    if (!packs) return;
    await writeFile(`${name(1)}.gz`, gzipSync(await readFile(name(1))));
    await rm(name(1));
  }
}

async function writerOf(t: Test, filesMax?: number): Promise<Writer> {
  const directory = await mkdtemp(`${tmpdir()}/skein-log-`);
  t.teardown(() => rm(directory, { recursive: true }));
  return new Writer(directory, filesMax);
}

async function textOf(source: AsyncIterable<Uint8Array>): Promise<string> {
  let text = '';
  for await (const chunk of source) text += Buffer.from(chunk).toString('utf8');
  return text;
}

const never = new AbortController().signal;
const read = async ({ path }: Writer, options: ReadLogOptions = {}) =>
  textOf(await readLog(path, options, never));

t.test('logs: the tail counts lines over rotated files, and long lines once', async (t) => {
  const writer = await writerOf(t, 3);
  await writer.write('one\n', 'two\n');
  await writer.rotate();
  await writer.write('thr', 'ee\n');
  await writer.rotate();
  await writer.write('four\n', 'fi');
  const whole = 'one\ntwo\nthree\nfour\nfi';
  t.equal(await read(writer), whole);
  const lines = whole.split('\n');
  for (let tailLines = 0; tailLines <= 6; tailLines++) {
    const wanted = tailLines === 0 ? '' : lines.slice(-tailLines).join('\n');
    t.equal(await read(writer, { tailLines }), wanted, `the last ${tailLines}`);
  }
});

t.test('logs: a tail of many blocks begins at the right line', async (t) => {
  const writer = await writerOf(t);
  const lines = Array.from({ length: 5000 }, (_, index) => `${index} ${'x'.repeat(index % 300)}\n`);
  await writer.write(...lines);
  for (const tailLines of [1, 999, 4999, 5000, 6000]) {
    t.equal(await read(writer, { tailLines }), lines.slice(-tailLines).join(''), `${tailLines}`);
  }
});

t.test(
  'logs: times have nine digits, one for a line; older entries and what is beyond the limit are left out',
  async (t) => {
    const writer = await writerOf(t);
    await writer.write('one\n', 'tw', 'o\n', 'three\n');
    const sinceMs = 1_000_000_001_000;
    t.equal(
      await read(writer, { timestamps: true, sinceMs }),
      '2001-09-09T01:46:41.000000000Z two\n2001-09-09T01:46:43.000000000Z three\n',
    );
    t.equal(await read(writer, { limitBytes: 6 }), 'one\ntw');
  },
);

t.test('logs: a follower gets every line once, however the log rotates', async (t) => {
  const random = seededRandom(5);
  const writer = await writerOf(t, 4);
  const end = Promise.withResolvers<void>();
  let received = '';
  const reading = (async () => {
    for await (const chunk of await readLog(writer.path, { ended: end.promise }, never)) {
      received += Buffer.from(chunk).toString('utf8');
    }
  })();
  let written = '';
  /** The output written before each rotation. */
  const marks: number[] = [];
  for (let index = 0; index < 400; index++) {
    const lines = Array.from({ length: random.int(1, 40) }, (_, at) => `${index}.${at}\n`);
    written += lines.join('');
    await writer.write(...lines);
    // Twice in a row as well: the reader then finds its file two names further.
    for (let times = random.pick([0, 0, 1, 2]); times > 0; times--) {
      await writer.rotate();
      marks.push(written.length);
      // Three older files are kept: what the reader has not seen must be in them.
      const needed = marks.at(-3) ?? 0;
      while (received.length < needed) await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }
  end.resolve();
  await reading;
  t.equal(received, written);
});

t.test('logs: a follower waits for the first line, and ends with the container', async (t) => {
  const writer = await writerOf(t);
  const end = Promise.withResolvers<void>();
  const log = await readLog(writer.path, { ended: end.promise }, never);
  const chunks = log[Symbol.asyncIterator]();
  const first = chunks.next();
  await writer.write('at last\n');
  t.equal(Buffer.from((await first).value).toString(), 'at last\n');
  const last = chunks.next();
  await writer.write('the end\n');
  end.resolve();
  t.equal(Buffer.from((await last).value).toString(), 'the end\n');
  t.equal((await chunks.next()).done, true);
});

t.test('logs: a reader that is given up holds no file open', async (t) => {
  const writer = await writerOf(t);
  await writer.write('x\n');
  const openFiles = async () => {
    const { path } = writer;
    const { readlink } = await import('node:fs/promises');
    const names = await readdir('/proc/self/fd');
    const targets = names.map((name) => readlink(`/proc/self/fd/${name}`).catch(() => ''));
    return (await Promise.all(targets)).filter((target) => target.startsWith(path)).length;
  };
  const abandon = new AbortController();
  const log = await readLog(writer.path, { ended: new Promise(() => {}) }, abandon.signal);
  await log[Symbol.asyncIterator]().next();
  t.equal(await openFiles(), 1);
  abandon.abort();
  while ((await openFiles()) > 0) await new Promise((resolve) => setTimeout(resolve, 5));
});

t.test('logs: files that Docker has compressed are read, by a follower once', async (t) => {
  const writer = await writerOf(t, 5);
  const ended = Promise.withResolvers<void>();
  await writer.write('1\n', '2\n');
  const following = textOf(await readLog(writer.path, { ended: ended.promise }, never));
  for (const text of ['3\n', '4\n', '5\n']) {
    await writer.rotate({ packs: true });
    await writer.write(text);
  }
  t.equal(await read(writer), '1\n2\n3\n4\n5\n');
  t.equal(await read(writer, { tailLines: 3 }), '3\n4\n5\n');
  ended.resolve();
  t.equal(await following, '1\n2\n3\n4\n5\n');
});

t.test('logs: sinceSeconds beyond the range of dates gives the whole log', async (t) => {
  const writer = await writerOf(t);
  await writer.write('one\n');
  const container = { inspect: async () => ({ LogPath: writer.path }) };
  const docker = { getContainer: () => container } as unknown as Docker;
  const since = async (sinceSeconds: number) =>
    textOf(await dockerLogs(docker, 'c1', { sinceSeconds }, never));
  t.equal(await since(60), '');
  t.equal(await since(2 ** 62), 'one\n');
});

t.test('logs: a follower fails if Docker is lost before the container exits', async (t) => {
  const writer = await writerOf(t);
  await writer.write('one\n');
  const follow = async (afterWait: () => object) => {
    let inspections = 0;
    const container = {
      inspect: async () => (inspections++ === 0 ? { LogPath: writer.path } : afterWait()),
      wait: () => Promise.reject(new Error('socket hang up')),
    };
    const docker = { getContainer: () => container } as unknown as Docker;
    return textOf(await dockerLogs(docker, 'c1', { follow: true }, never));
  };
  const failWith = (facts: object) => () => {
    throw Object.assign(new Error('no answer'), facts);
  };
  t.equal(await follow(() => ({ State: { Running: false } })), 'one\n', 'it has exited');
  t.equal(await follow(failWith({ statusCode: 404 })), 'one\n', 'it is removed');
  await t.rejects(follow(failWith({})), { code: 'runtime-failed', message: /Docker was lost/ });
});
