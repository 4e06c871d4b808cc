/** Pulls from real registries through Docker and containerd, with credentials from every place they can be in. */

import { chmod, mkdir, readFile, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { type EnsureOptions, Images } from '../../../../../agents/node/pods/images/images.ts';
import { Keyring } from '../../../../../agents/node/pods/images/keyring.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import type { Logger } from '../../../../../src/lib/logger.ts';
import { startRegistry } from '../../../../support/registry.ts';
import { testdir } from '../../../../support/testdir.ts';
import { enterOwnNetwork } from '../../../../support/unshared.ts';
import { pod } from '../support/records.ts';
import { type ImageDaemon, startImageDaemon } from './image-daemons.ts';

enterOwnNetwork(import.meta.filename);
t.setTimeout(180_000);
const ACCOUNT = 'me:secret-word';
const base64 = (text: string) => Buffer.from(text).toString('base64');
const never = new AbortController().signal;
const directory = testdir(t, {});
const configPath = `${directory}/config.json`;
const daemons = new Map<string, ImageDaemon>();
for (const name of ['machine', 'containerd-newest', 'containerd-oldest'] as const) {
  const daemon = await startImageDaemon(name);
  t.teardown(() => daemon.stop());
  daemons.set(name, daemon);
}
const images = ['team/app:1', 'team/app:2', 'team/app:3', 'team/app:4', 'team/app:5', 'other:1'];
const start = async (port: number, auth: 'none' | 'basic' | 'bearer', delayMs = 0) => {
  const options = { port, auth, account: ACCOUNT, images, delayMs };
  const registry = await startRegistry(daemons.get('machine')?.netns ?? '', options);
  t.teardown(() => registry.stop());
  return registry;
};
const [open, basic, bearer, slow] = await Promise.all([
  start(5000, 'none'),
  start(5001, 'basic'),
  start(5002, 'bearer'),
  start(5003, 'none', 2_700),
]);

/** A logger that keeps what it is told. */
function listening(records: unknown[]): Logger {
  const keep = (...words: unknown[]) => void records.push(words);
  const log: Logger = { debug: keep, info: keep, warn: keep, error: keep, child: () => log };
  return log;
}

/** A node, and Secrets by name; `told` is everything that its log and its outcomes said. */
function node({ runtime }: ImageDaemon, secrets: Record<string, Record<string, string>> = {}) {
  const records: unknown[] = [];
  const log = listening(records);
  const objects = {
    configMap: () => undefined,
    services: () => [],
    secret: (namespace: string, name: string) => {
      const data = secrets[name];
      return data && { metadata: { name, namespace }, data };
    },
  };
  const keyring = new Keyring({ objects, log }, { configPath });
  const one = new Images({ runtime, keyring, clock: systemClock });
  const missing: string[] = [];
  const how: EnsureOptions = {
    onPull: () => {},
    onProgress: () => {},
    onMissingSecrets: (names) => void missing.push(...names),
    signal: never,
  };
  const ensure = async (image: string, policy = 'Always') => {
    const imagePullSecrets = Object.keys(secrets).map((name) => ({ name }));
    const outcome = await one.ensure(pod({ imagePullSecrets }), { image, policy }, how);
    t.notMatch(JSON.stringify([outcome, records]), /secret-word|bWU6c2VjcmV0LXdvcmQ/);
    return outcome;
  };
  return { ensure, missing };
}

function onEach(claim: string, check: (t: Test, daemon: ImageDaemon) => Promise<void>): void {
  for (const [name, daemon] of daemons) t.test(`${claim} (${name})`, (t) => check(t, daemon));
}

onEach('registry: an image is pulled by tag and by digest, and then present', async (t, daemon) => {
  const { ensure } = node(daemon);
  const digest = `${open.host}/team/app@${open.digests['team/app:1']}`;
  const first = await ensure(digest, 'IfNotPresent');
  t.match(first, { kind: 'pulled', image: { digests: [digest] }, from: undefined });
  t.match(await ensure(digest, 'IfNotPresent'), { kind: 'present' });
  t.match(await ensure(`${open.host}/team/app:1`), {
    kind: 'pulled',
    image: { digests: [digest] },
  });
  const both = `${open.host}/team/app:1@${open.digests['team/app:1']}`;
  t.match(await ensure(both), { kind: 'pulled' });
});

t.test('registry: one behind a thin link takes its time', async (t) => {
  const pulls = [...daemons.values()].map((daemon) =>
    node(daemon).ensure(`${slow.host}/team/app:1`),
  );
  for (const outcome of await Promise.all(pulls)) t.match(outcome, { kind: 'pulled' });
});

onEach(
  'registry: what it does not have is a refusal, and Never does not ask',
  async (t, daemon) => {
    const { ensure } = node(daemon);
    t.match(await ensure(`${open.host}/absent:1`), {
      kind: 'failed',
      message: /manifest|not found/,
    });
    t.match(await ensure(`${open.host}/other:1`, 'Never'), { kind: 'never' });
  },
);

onEach('registry: the local image is used during an outage or a rate limit', async (t, daemon) => {
  const { ensure } = node(daemon);
  for (const status of [429, 502, 503, 504, 403]) {
    const image = `${open.host}/status-${status}`;
    await ensure(`${open.host}/other:1`);
    await daemon.tag(`${open.host}/other:1`, `${image}:1`);
    t.match(await ensure(`${image}:1`), { kind: status === 403 ? 'failed' : 'fallback' }, image);
  }
  t.match(await ensure(`${open.host}/other:1`), { kind: 'pulled' }, 'its other images are pulled');
  await daemon.store.rename(`${open.host}/other:1`, [], never);
});

onEach('registry: a password comes from Secrets of both forms', async (t, daemon) => {
  const entry = { auth: base64(ACCOUNT) };
  const json = (host: string) => base64(JSON.stringify({ auths: { [host]: entry } }));
  for (const [tag, { host }] of [['1', basic] as const, ['2', bearer] as const]) {
    const image = `${host}/team/app:${tag}`;
    t.match(await node(daemon).ensure(image), { kind: 'failed' }, 'without');
    const other = node(daemon, { other: { '.dockerconfigjson': json('r.example') } });
    t.match(await other.ensure(image), { kind: 'failed' }, 'with one for another registry');
    const config = node(daemon, { pull: { '.dockerconfigjson': json(host) } });
    t.match(await config.ensure(image), { kind: 'pulled' }, `${host} config.json`);
    const old = node(daemon, { pull: { '.dockercfg': base64(JSON.stringify({ [host]: entry })) } });
    t.match(await old.ensure(image), { kind: 'pulled' }, `${host} .dockercfg`);
  }
});

onEach('registry: a false password is tried, and the next one opens', async (t, daemon) => {
  const secret = (account: string) => {
    const auths = { [basic.host]: { auth: base64(account) } };
    return { '.dockerconfigjson': base64(JSON.stringify({ auths })) };
  };
  const wrong = node(daemon, { wrong: secret('me:secret-word-of-old') });
  t.match(await wrong.ensure(`${basic.host}/team/app:3`), { kind: 'failed' });
  const both = node(daemon, { wrong: secret('me:secret-word-of-old'), right: secret(ACCOUNT) });
  t.match(await both.ensure(`${basic.host}/team/app:3`), { kind: 'pulled' });
});

onEach(
  'registry: the node has credentials of its own, and programs that know them',
  async (t, daemon) => {
    const image = `${basic.host}/team/app:4`;
    t.teardown(() => writeFile(configPath, '{}'));
    await writeFile(
      configPath,
      JSON.stringify({ auths: { [basic.host]: { auth: base64(ACCOUNT) } } }),
    );
    t.match(await node(daemon).ensure(image), { kind: 'pulled' });
    const bin = `${directory}/bin`;
    await mkdir(bin, { recursive: true });
    const answer = JSON.stringify({ Username: 'me', Secret: 'secret-word' });
    const script = `#!/bin/sh\ncat > ${directory}/asked\necho '${answer}'\n`;
    await writeFile(`${bin}/docker-credential-test`, script);
    await chmod(`${bin}/docker-credential-test`, 0o755);
    const path = process.env['PATH'];
    process.env['PATH'] = `${bin}:${path}`;
    t.teardown(() => void Object.assign(process.env, { PATH: path }));
    await writeFile(configPath, JSON.stringify({ credHelpers: { [basic.host]: 'test' } }));
    t.match(await node(daemon).ensure(image), { kind: 'pulled' });
    t.equal((await readFile(`${directory}/asked`, 'utf8')).trim(), basic.host);
    await writeFile(configPath, JSON.stringify({ credsStore: 'absent' }));
    t.match(
      await node(daemon).ensure(image),
      { kind: 'failed' },
      'a program that is missing is no key',
    );
  },
);

onEach('registry: a Secret that does not exist is told', async (t, daemon) => {
  const { ensure, missing } = node(daemon, { absent: undefined as never });
  await ensure(`${open.host}/team/app:5`);
  t.same(missing, ['absent']);
});
