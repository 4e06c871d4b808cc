import { type AddressInfo, createServer } from 'node:net';
import t from 'tap';
import { checkPorts } from '../../src/host/free-ports.ts';
import { resolveConfig } from '../../src/settings/config.ts';

const configOf = (flags: object) =>
  resolveConfig({ flags: { bindAddress: '127.0.0.1', ...flags }, environment: {} }).config;

/** Returns a port in use and a free one. */
async function ports(t: { teardown(end: () => void): void }) {
  const open = () =>
    new Promise<ReturnType<typeof createServer>>((resolve) => {
      const server = createServer().listen(0, '127.0.0.1', () => resolve(server));
    });
  const [taken, free] = [await open(), await open()];
  const portOf = (server: typeof taken) => (server.address() as AddressInfo).port;
  const result = { taken: portOf(taken), free: portOf(free) };
  await new Promise((resolve) => free.close(resolve));
  t.teardown(() => taken.close());
  return result;
}

t.test('free-ports: a port in use is refused with the flag that changes it', async (t) => {
  const { taken, free } = await ports(t);
  await t.rejects(checkPorts(configOf({ apiPort: taken, meshPort: free })), {
    code: 'config-invalid',
    message: new RegExp(`^--api-port: another program listens on port ${taken} of 127.0.0.1`),
  });
  await t.rejects(checkPorts(configOf({ apiPort: free, meshPort: taken })), {
    message: /^--mesh-port: another program listens/,
  });
});

t.test('free-ports: free ports are free again afterwards', async (t) => {
  const { free } = await ports(t);
  const { free: other } = await ports(t);
  const config = configOf({ apiPort: free, meshPort: other });
  await checkPorts(config);
  await checkPorts(config);
});

t.test('free-ports: an address of another machine is refused as such', async (t) => {
  const { free } = await ports(t);
  await t.rejects(checkPorts(configOf({ apiPort: free, bindAddress: '192.0.2.1' })), {
    code: 'config-invalid',
    message: /^--bind-address: 192\.0\.2\.1 is no address of this machine/,
  });
});
