/** A pod's network namespace with a neighbour, for the injectors that use proxies. */

import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import type { Readable } from 'node:stream';
import type { Test } from 'tap';
import type { LeaseOptions } from '../../../../../src/faults/lease.ts';
import type { Injector, LocalTarget } from '../../../../../src/features/chaos/node/injector.ts';
import { koffi } from '../../../../../src/lib/linux/ffi.ts';
import { testLease } from '../../../../faults/support/lease.ts';
import { TestNamespaces } from '../../../../support/netns.ts';
import { injectorContext } from './context.ts';

export const POD = { IPv4: '10.77.0.2', IPv6: 'fd77::2' } as const;
export const NEIGHBOUR = { IPv4: '10.77.0.1', IPv6: 'fd77::1' } as const;
export const FAMILIES = ['IPv4', 'IPv6'] as const;

const setns = koffi.load('libc.so.6').func('int setns(int fd, int type)');

export type ProxiedPod = Awaited<ReturnType<typeof proxiedPod>>;

/** The neighbour is the pod's name server. Both are removed with `t`. */
export async function proxiedPod(t: Test) {
  const namespaces = new TestNamespaces();
  const directory = await mkdtemp(`${tmpdir()}/skein-proxied-`);
  t.teardown(() => Promise.all([namespaces.end(), rm(directory, { recursive: true })]));
  await namespaces.add('pod');
  await namespaces.add('neighbour');
  await namespaces.cable('pod', 'neighbour', [`${POD.IPv4}/24`, `${NEIGHBOUR.IPv4}/24`]);
  await namespaces.ip('pod', `addr add ${POD.IPv6}/64 dev eth0 nodad`);
  await namespaces.ip('neighbour', `addr add ${NEIGHBOUR.IPv6}/64 dev eth0 nodad`);
  const sandbox = namespaces.start('pod', ['sh', '-c', 'echo inside; exec cat']);
  await once(sandbox.stdout as Readable, 'data');
  const resolvConfPath = `${directory}/resolv.conf`;
  await writeFile(resolvConfPath, FAMILIES.map((one) => `nameserver ${NEIGHBOUR[one]}\n`).join(''));
  const running = {
    sandboxId: 'abcdef0123456789',
    netnsPath: `/proc/${sandbox.pid}/ns/net`,
    ips: Object.values(POD),
    link: undefined,
    hostNetwork: false,
    containers: [],
    resolvConfPath,
  };
  const target = { id: 'default/pod', selectorKey: '.', running } satisfies LocalTarget;
  return {
    target,
    namespaces,
    /** The sockets that `create` opens synchronously are in that namespace. */
    inside: <T>(label: 'pod' | 'neighbour', create: () => T) =>
      inside(namespaces.path(label), create),
    /** All that an injector may change in the pod. */
    async state(): Promise<string> {
      const list =
        'nft list ruleset; ip rule; ip -6 rule; ip route show table all type local; ss -Hlx';
      const text = await namespaces.run('pod', ['sh', '-c', list]);
      return text.replace(/^local fe80.*\n/gm, '');
    },
    /** Injects under a new lease, which ends with `t`. */
    async inject(t: Test, injector: Injector, fault: object, options: Partial<LeaseOptions> = {}) {
      const lease = await testLease(t, options);
      const context = injectorContext({ lease, spec: { fault }, targets: [target] });
      const [status] = await injector.inject(context);
      const counters = async () => (await injector.measure(context)).counters;
      return { lease, context, status, counters, proxyPid: () => proxyPid(lease.directory) };
    },
  };
}

function inside<T>(path: string, create: () => T): T {
  const [own, other] = [openSync('/proc/thread-self/ns/net', 'r'), openSync(path, 'r')];
  try {
    if (setns(other, 0) !== 0) throw new Error(`${path} cannot be entered`);
    return create();
  } finally {
    setns(own, 0);
    closeSync(own);
    closeSync(other);
  }
}

/** The process of Node.js whose files are in that lease's directory. */
async function proxyPid(directory: string): Promise<number> {
  for (const pid of await readdir('/proc')) {
    const line = await readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '');
    if (line.startsWith(process.execPath) && line.includes(directory)) return Number(pid);
  }
  throw new Error('no proxy runs');
}
