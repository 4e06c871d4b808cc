import { createServer } from 'node:net';
import t, { type Test } from 'tap';
import { tcpDialer } from '../../../../../agents/node/pods/common/dialer.ts';
import type { ContainerInspection } from '../../../../../agents/node/pods/ports.ts';
import { forwardPort } from '../../../../../agents/node/pods/streams/forward-port.ts';
import type { PortTarget } from '../../../../../src/contracts/container-streams.ts';
import { TestNamespaces } from '../../../../support/netns.ts';

const POD_IP = '10.79.0.2';
/** Where the servers in the pod listen, each with one port. */
const LISTENING = { 7001: '127.0.0.1', 7002: '::1', 7003: POD_IP, 7004: '0.0.0.0' } as const;
const NOBODY = 7009;

/** A pod in a namespace of its own, joined by a cable to that of this process. */
async function podInside(t: Test) {
  const namespaces = new TestNamespaces();
  t.teardown(() => namespaces.end());
  const name = await namespaces.add('pod');
  const outer = `t${process.pid}`;
  await namespaces.ip('pod', `link add eth0 type veth peer name ${outer} netns ${process.pid}`);
  await namespaces.ip('pod', `addr add ${POD_IP}/24 dev eth0`);
  await namespaces.ip('pod', 'link set eth0 up');
  const own = (line: string) =>
    namespaces.run('pod', [
      'nsenter',
      `--net=/proc/${process.pid}/ns/net`,
      'ip',
      ...line.split(' '),
    ]);
  // The kernel removes the device some time after the namespace of its peer, and the next pod has the same.
  t.teardown(() => own(`link del ${outer}`));
  await own(`addr add 10.79.0.1/24 dev ${outer}`);
  await own(`link set ${outer} up`);
  const program = `
    const listening = ${JSON.stringify(LISTENING)};
    let left = Object.keys(listening).length;
    for (const [port, host] of Object.entries(listening)) {
      require('node:net').createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket))
        .listen(Number(port), host, () => { if (--left === 0) console.log('ready'); });
    }`;
  const child = namespaces.start('pod', [process.execPath, '-e', program]);
  await new Promise((resolve) => child.stdout?.once('data', resolve));
  return { name, pid: child.pid ?? 0 };
}

type Where = { readonly hostNetwork: boolean; readonly pid: number; readonly at: PortTarget['at'] };

/** The reply of an echo server through the port, or why there is none. */
async function answer(port: number, { hostNetwork, pid, at }: Where): Promise<string> {
  const inspection = { state: 'running', pid } as ContainerInspection;
  const described = {
    pod: { metadata: { name: 'web' }, spec: { hostNetwork, containers: [] } },
    podIPs: [hostNetwork ? '10.79.0.1' : POD_IP],
    sandboxId: 'sandbox',
    containers: {},
  };
  const target = { namespace: 'default', pod: 'web', podUid: 'uid', ...(at && { at }) };
  const deps = { runtime: { inspect: async () => inspection }, dialer: tcpDialer };
  try {
    const stream = await forwardPort(deps, described, { target, port }, AbortSignal.timeout(5000));
    await stream.write(Buffer.from('echo'));
    stream.closeWrite();
    let text = '';
    for await (const chunk of stream.input) text += Buffer.from(chunk).toString();
    return text;
  } catch (error) {
    return (error as Error).message;
  }
}

t.test('forward-port: port-forward reaches what listens on the localhost of a pod', async (t) => {
  const { pid } = await podInside(t);
  const inside = { hostNetwork: false, pid, at: 'localhost' } as const;
  for (const [port, host] of Object.entries(LISTENING)) {
    t.equal(await answer(Number(port), inside), 'echo', `a program that listens on ${host}`);
  }
  t.equal(
    await answer(NOBODY, inside),
    `failed to execute portforward in network namespace "/proc/${pid}/ns/net": failed to connect to localhost:7009 inside namespace "sandbox", IPv4: dial tcp4 127.0.0.1:7009: connect: connection refused IPv6 dial tcp6 [::1]:7009: connect: connection refused`,
  );
  t.match(await answer(7001, { ...inside, pid: 0 }), /pod web is not running/);
});

t.test(
  'forward-port: the API’s proxy stays outside, as do nodes of earlier releases',
  async (t) => {
    const { pid } = await podInside(t);
    for (const at of ['address', undefined] as const) {
      const outside = { hostNetwork: false, pid, at };
      t.equal(await answer(7004, outside), 'echo');
      for (const port of [7001, 7002]) t.match(await answer(port, outside), /connection refused/);
    }
  },
);

t.test('forward-port: pods on the host’s network have its localhost', async (t) => {
  for (const host of ['127.0.0.1', '::1']) {
    const server = createServer({ allowHalfOpen: true }, (socket) => socket.pipe(socket));
    await new Promise<void>((resolve) => server.listen(0, host, resolve));
    t.teardown(() => server.close());
    const { port } = server.address() as { port: number };
    t.equal(await answer(port, { hostNetwork: true, pid: 0, at: 'localhost' }), 'echo', host);
    const proxied = await answer(port, { hostNetwork: true, pid: 0, at: 'address' });
    t.match(proxied, /dial tcp 10.79.0.1/, 'which the API’s proxy does not');
  }
  const refused = await answer(1, { hostNetwork: true, pid: 0, at: 'localhost' });
  t.match(refused, /in network namespace "host": failed to connect to localhost:1 inside/);
});
