/** Repair of a pod's CNI attachment after systemd-networkd, `ip` or a power cut damaged it. */

import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import t, { type Test } from 'tap';
import { TwoHosts } from '../../../support/two-hosts.ts';

const DEADLINE_MS = 10_000;

async function hosts(t: Test): Promise<TwoHosts> {
  const both = new TwoHosts();
  t.teardown(() => both.end());
  await both.start();
  return both;
}

async function until(t: Test, what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = performance.now() + DEADLINE_MS;
  while (!(await holds()) && performance.now() < deadline) {
    await new Promise((resolve) => setTimeout(resolve, 20));
  }
  t.ok(await holds(), what);
}

t.test(
  'attachment-repair: whatever others take of the host’s side of a pod is put back',
  async (t) => {
    const both = await hosts(t);
    const address = await both.addPod('a', 'pod');
    await both.serve('pod', 8080);
    const ip = (line: string) => both.namespaces.ip('a', line);
    const route = await ip(`route show ${address}`);
    const [, link = ''] = /dev (\S+)/.exec(route) ?? [];
    const answers = () =>
      both.ask('a', address, 8080).then(
        (said) => said === 'pod',
        () => false,
      );
    t.ok(await answers());
    await both.act('a', { do: 'upkeep' });
    const losses = {
      'its route': `route del ${address}`,
      'the address that it has for a gateway': `addr flush dev ${link} scope global`,
      'its link, which takes the route with it': `link set ${link} down`,
    };
    for (const [what, line] of Object.entries(losses)) {
      await ip(line);
      const isWhole = async () => {
        const [now, links] = [await ip(`route show ${address}`), await ip(`addr show ${link}`)];
        return now === route && links.includes('10.244.1.1/32') && (await answers());
      };
      await until(t, `${what} comes back`, isWhole);
    }
  },
);

t.test(
  'attachment-repair: packets of pods are forwarded, whoever reads sysctl.conf again',
  async (t) => {
    const both = await hosts(t);
    await both.act('a', { do: 'upkeep' });
    const inside = (script: string) =>
      both.namespaces.run('a', ['sh', '-c', `cd /proc/sys/net/ipv4; ${script}`]);
    for (const [path, taken, wanted] of [
      ['ip_forward', '0', '1'],
      ['conf/all/rp_filter', '1', '0'],
    ] as const) {
      await inside(`echo ${taken} > ${path}`);
      await until(t, path, async () => (await inside(`cat ${path}`)).trim() === wanted);
    }
  },
);

t.test('attachment-repair: what was lost while no node ran is put back at its start', async (t) => {
  const both = await hosts(t);
  const address = await both.addPod('a', 'pod');
  await both.addPod('a', 'older');
  const older = await both.namespaces.ip('a', 'route show');
  // As the first releases wrote it, without the result of ADD.
  const path = `${both.stateDir('a')}/attachments/container-older.json`;
  const { result, ...rest } = JSON.parse(await readFile(path, 'utf8'));
  t.ok(result);
  await writeFile(path, JSON.stringify(rest));
  await both.namespaces.ip('a', `route del ${address}`);
  await both.act('a', { do: 'upkeep' });
  const routes = () => both.namespaces.ip('a', 'route show');
  await until(t, 'the route is there', async () => (await routes()) === older);
  await both.namespaces.ip('a', 'route del 10.244.1.3');
  await until(
    t,
    'also of a pod that the first releases attached',
    async () => (await routes()) === older,
  );
  await both.act('a', {
    do: 'detach',
    containerId: 'container-older',
    netnsPath: both.namespaces.path('older'),
    hostPorts: [],
  });
  await new Promise((resolve) => setTimeout(resolve, 300));
  t.notMatch(await routes(), /10\.244\.1\.3/, 'and none of a pod that ended');
});

t.test('attachment-repair: exactly the addresses of what is attached are reserved', async (t) => {
  const both = await hosts(t);
  const first = await both.addPod('a', 'first');
  const second = await both.addPod('a', 'second');
  const directory = `${both.stateDir('a')}/ipam/skein`;
  const reserved = async () => (await readdir(directory)).filter((name) => /^\d/.test(name)).sort();
  // As power cuts leave them: never written, half written, of a container that nobody knows.
  await writeFile(`${directory}/10.244.1.250`, '');
  await writeFile(`${directory}/10.244.1.251`, '\0'.repeat(70));
  await writeFile(`${directory}/10.244.1.252`, 'container-unknown\r\neth0');
  await both.act('a', { do: 'upkeep' });
  await until(t, 'at the start', async () => (await reserved()).join() === [first, second].join());

  await rm(`${directory}/${first}`);
  await writeFile(`${directory}/${second}`, '');
  const owner = (address: string) => readFile(`${directory}/${address}`, 'utf8').catch(() => '');
  await until(t, 'and from then on', async () => {
    const both = [await owner(first), await owner(second)];
    return both.join() === 'container-first\r\neth0,container-second\r\neth0';
  });
  await both.act('a', { do: 'collect', alive: ['container-second'] });
  t.strictSame(await reserved(), [second], 'a container that is gone gives its address back');
  const third = await both.addPod('a', 'third');
  t.notOk([first, second].includes(third), 'the plugin goes on in its order');
});
