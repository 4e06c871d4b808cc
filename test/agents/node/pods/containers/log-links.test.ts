import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import t, { type Test } from 'tap';
import { LABEL, TYPE_SANDBOX } from '../../../../../agents/node/pods/common/labels.ts';
import { LogLinks, removeLogLinks } from '../../../../../agents/node/pods/containers/log-links.ts';
import type {
  ContainerInspection,
  ContainerSummary,
} from '../../../../../agents/node/pods/ports.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';

const never = new AbortController().signal;
const app = { [LABEL.container]: 'app', [LABEL.restartCount]: '0' };
const NESTED = 'pods/default_web_uid/app/0.log';
const flat = (letter: string) => `web_default_app-${letter.repeat(64)}.log`;

async function setUp(t: Test, { isLogNested = false } = {}) {
  const directory = await mkdtemp(`${tmpdir()}/skein-log-links-`);
  t.teardown(() => rm(directory, { recursive: true }));
  const root = `${directory}/log`;
  const pathOf = (id: string) => (isLogNested ? `${root}/${NESTED}` : `${directory}/${id}`);
  const containers = new Map<string, ContainerSummary>();
  const links = new LogLinks(
    {
      clock: systemClock,
      log: silentLogger,
      runtime: {
        list: async () => [...containers.values()],
        inspect: async (id) => ({ id, kept: { logPath: pathOf(id) } }) as ContainerInspection,
      },
    },
    root,
  );
  const start = async (letter: string, kind: Record<string, string>) => {
    const id = letter.repeat(64);
    const labels = {
      [LABEL.podUid]: 'uid',
      [LABEL.podName]: 'web',
      [LABEL.podNamespace]: 'default',
      ...kind,
    };
    await mkdir(dirname(pathOf(id)), { recursive: true });
    await writeFile(pathOf(id), `log of ${letter}`);
    containers.set(id, { id, labels, state: 'running', createdAtMs: 0 });
    return { id, labels };
  };
  return { root, containers, links, start };
}

t.test('log links: the symlinks in /var/log exist as long as their containers', async (t) => {
  const { root, containers, links, start } = await setUp(t);
  const first = await start('a', app);
  links.onEvent({ kind: 'started', ...first }, never);
  links.onEvent({ kind: 'started', ...(await start('b', { [LABEL.type]: TYPE_SANDBOX })) }, never);
  await links.drained();
  t.same(await readdir(`${root}/containers`), [flat('a')]);
  t.equal(await readFile(`${root}/containers/${flat('a')}`, 'utf8'), 'log of a');
  t.equal(await readFile(`${root}/pods/default_web_uid/app/0.log`, 'utf8'), 'log of a');
  links.onEvent({ kind: 'removed', ...first }, never);
  await links.drained();
  t.same(await readdir(`${root}/containers`), []);
  t.same(await readdir(`${root}/pods`), []);

  // Two missed events: a start and a removal.
  links.onEvent({ kind: 'started', ...first }, never);
  await links.drained();
  containers.delete(first.id);
  await start('c', { ...app, [LABEL.restartCount]: '1' });
  await mkdir(`${root}/containers`, { recursive: true });
  await writeFile(`${root}/containers/of-somebody-else.log`, '');
  links.resync('any', never);
  await links.drained();
  t.same(await readdir(`${root}/containers`), ['of-somebody-else.log', flat('c')]);
  t.same(await readdir(`${root}/pods/default_web_uid/app`), ['1.log']);
});

t.test('log links: a creation that ends half-way is removed, or completed', async (t) => {
  for (const blocked of ['containers', 'pods']) {
    const { root, links, start } = await setUp(t);
    const container = await start('a', app);
    // A file in the place of a directory ends the work there, as a kill of the node would.
    const interrupt = async () => {
      await rm(root, { recursive: true, force: true });
      await mkdir(root);
      await writeFile(`${root}/${blocked}`, '');
      links.onEvent({ kind: 'started', ...container }, never);
      await links.drained();
      await rm(`${root}/${blocked}`);
      t.notOk(
        (await readdir(root, { recursive: true })).includes(`containers/${flat('a')}`),
        'a shipper sees no link that leads nowhere',
      );
    };
    await interrupt();
    await removeLogLinks(root);
    const left = (await readdir(root, { recursive: true })).filter((path) => path.includes('/'));
    t.same(left, [], `nothing stays after a failure in ${blocked}`);
    await interrupt();
    links.resync('any', never);
    await links.drained();
    t.equal(await readFile(`${root}/containers/${flat('a')}`, 'utf8'), 'log of a');
  }
});

t.test('log links: a real log in /var/log/pods is linked to, and never deleted', async (t) => {
  const { root, containers, links, start } = await setUp(t, { isLogNested: true });
  const container = await start('a', app);
  const removals = [
    () => links.onEvent({ kind: 'removed', ...container }, never),
    () => removeLogLinks(root),
    () => links.resync('any', never),
  ];
  containers.clear();
  for (const remove of removals) {
    links.onEvent({ kind: 'started', ...container }, never);
    await links.drained();
    t.equal(await readFile(`${root}/containers/${flat('a')}`, 'utf8'), 'log of a');
    await remove();
    await links.drained();
    t.same(await readdir(`${root}/containers`), []);
    t.equal(await readFile(`${root}/${NESTED}`, 'utf8'), 'log of a');
  }
});

t.test("log links: a symlink does not replace another runtime's real log", async (t) => {
  const { root, links, start } = await setUp(t);
  await mkdir(dirname(`${root}/${NESTED}`), { recursive: true });
  await writeFile(`${root}/${NESTED}`, 'real');
  links.onEvent({ kind: 'started', ...(await start('a', app)) }, never);
  await links.drained();
  t.equal(await readFile(`${root}/${NESTED}`, 'utf8'), 'real');
});
