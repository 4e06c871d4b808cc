import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import t, { type Test } from 'tap';
import { DevicePlugin } from '../../../../../agents/node/pods/plugins/generated/device-plugin.generated.ts';
import { dialGrpc } from '../../../../../agents/node/pods/plugins/grpc.ts';
import { grpcMessageOf } from '../../../../../agents/node/pods/plugins/grpc-error.ts';
import type { Plugin, PluginHandler } from '../../../../../agents/node/pods/plugins/plugin.ts';
import { watchPlugins } from '../../../../../agents/node/pods/plugins/plugin-watcher.ts';
import { waitUntil } from '../../../../../src/lab/wait.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { silentLogger } from '../../../../../src/lib/logger.ts';
import { serveGrpc } from '../../../../support/grpc-server.ts';
import { serveRegistration } from '../../../../support/plugin-registrar.ts';

const until = (what: string, holds: () => boolean) =>
  waitUntil(what, async () => holds(), { deadlineMs: 20_000 });

async function directory(t: Test): Promise<string> {
  const root = await mkdtemp(`${tmpdir()}/skein-plugins-`);
  t.teardown(() => rm(root, { recursive: true }));
  return root;
}

t.test('grpc: a channel streams, fails with its server, and reaches the next one', async (t) => {
  const path = `${await directory(t)}/plugin.sock`;
  const channel = dialGrpc(path);
  t.teardown(() => channel.close());
  const client = channel.client(DevicePlugin);
  await t.rejects(client.allocate({}), /ENOENT/);
  for (const ID of ['first', 'second']) {
    const server = await serveGrpc(path, (router) =>
      router.service(DevicePlugin, {
        async *listAndWatch() {
          yield { devices: [{ ID }] };
          await new Promise(() => {});
        },
      }),
    );
    t.match(await client.allocate({}).catch(grpcMessageOf), /^rpc error: code = Unimplemented/);
    const stream = client.listAndWatch({})[Symbol.asyncIterator]();
    t.equal((await stream.next()).value.devices[0].ID, ID);
    await Promise.all([t.rejects(stream.next()), server.close()]);
  }
});

t.test(
  'plugins: a plugin is registered while its socket exists; a refusal is told and retried',
  async (t) => {
    const root = await directory(t);
    const registered = new Set<Plugin>();
    const names = () =>
      [...registered]
        .map(({ name }) => name)
        .sort()
        .join();
    let refusals = 1;
    const handler: PluginHandler = {
      async register(plugin) {
        if (refusals-- > 0) throw new Error('not yet');
        registered.add(plugin);
      },
      deregister: (plugin) => registered.delete(plugin),
    };
    const serve = async (file: string, name: string, type = 'Known') => {
      const server = await serveRegistration(`${root}/plugins_registry/${file}`, { type, name });
      t.teardown(() => server.close());
      return server;
    };
    await mkdir(`${root}/plugins_registry/below`, { recursive: true });
    await serve('.hidden.sock', 'hidden');
    const early = await serve('a.sock', 'early');
    const stop = new AbortController();
    await watchPlugins(
      { handlers: { Known: handler }, clock: systemClock, log: silentLogger, signal: stop.signal },
      root,
    );
    await until('the second attempt', () => early.statuses.length === 2);
    t.same(early.statuses, ['not yet', 'registered']);
    t.match([...registered], [{ endpoint: `${root}/plugins_registry/a.sock` }]);

    const late = await serve('below/b.sock', 'late');
    await serve('a.sock', 'replacement');
    await until('new sockets to register', () => names() === 'late,replacement');
    await late.close();
    await until('the deregistration', () => names() === 'replacement');
    const unknown = await serve('c.sock', 'other', 'constructor');
    await until('the refusal', () => unknown.statuses.length > 0);
    t.equal(unknown.statuses[0], 'no handler registered for plugin type: constructor');
    stop.abort();
  },
);
