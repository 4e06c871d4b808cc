import t from 'tap';
import { until } from '../../../support/dockerd.ts';
import { HOSTS } from '../../../support/two-hosts.ts';
import { cluster, service, slice } from './cluster-of-hosts.ts';

const IP = '10.96.0.10';

t.test(
  'proxy: a service spreads over its backends, seen from a pod and from the node',
  async (t) => {
    const { hosts, one, two } = await cluster();
    t.teardown(() => hosts.end());
    await hosts.act('a', {
      do: 'cluster',
      services: [service('web', IP, { port: 80 })],
      slices: [
        slice('web', [
          { ip: one, node: 'a' },
          { ip: two, node: 'b' },
        ]),
      ],
    });
    await hosts.addPod('a', 'client');
    for (const from of ['client', 'a', 'one']) {
      const answers = new Set<string>();
      for (let call = 0; call < 24; call++) answers.add(await hosts.ask(from, IP, 80));
      t.strictSame([...answers].sort(), ['one', 'two'], `from ${from} (hairpin included)`);
    }
  },
);

t.test(
  'proxy: a service without ready backends refuses at once; so does an unknown port',
  async (t) => {
    const { hosts, one } = await cluster();
    t.teardown(() => hosts.end());
    await hosts.addPod('a', 'client');
    const web = service('web', IP, { port: 80 });
    const ready = slice('web', [{ ip: one, node: 'a' }]);
    await hosts.act('a', { do: 'cluster', services: [web], slices: [ready] });
    t.equal(await hosts.ask('client', IP, 80), 'one');
    for (const from of ['client', 'a']) {
      await t.rejects(hosts.ask(from, IP, 81), /refused/i, `unknown port, from ${from}`);
    }
    const gone = slice('web', [{ ip: one, node: 'a', conditions: { ready: false } }]);
    await hosts.act('a', { do: 'cluster', slices: [gone] });
    for (const from of ['client', 'a']) {
      await t.rejects(hosts.ask(from, IP, 80), /refused/i, `no backend, from ${from}`);
    }
  },
);

t.test('proxy: terminating backends serve while there is no ready one', async (t) => {
  const { hosts, one, two } = await cluster();
  t.teardown(() => hosts.end());
  const leaving = { ready: false, serving: true, terminating: true };
  const web = service('web', IP, { port: 80 });
  const last = slice('web', [{ ip: one, node: 'a', conditions: leaving }]);
  await hosts.act('a', { do: 'cluster', services: [web], slices: [last] });
  t.equal(await hosts.ask('a', IP, 80), 'one');
  const both = slice('web', [
    { ip: one, node: 'a', conditions: leaving },
    { ip: two, node: 'b' },
  ]);
  await hosts.act('a', { do: 'cluster', slices: [both] });
  for (let call = 0; call < 8; call++) t.equal(await hosts.ask('a', IP, 80), 'two');
});

t.test('proxy: a host that is cut off serves by the endpoints that it still reaches', async (t) => {
  const { hosts, one, two } = await cluster();
  t.teardown(() => hosts.end());
  const endpoints = [
    { ip: one, node: 'a' },
    { ip: two, node: 'b' },
  ];
  const web = service('web', IP, { port: 80, nodePort: 30080 });
  await hosts.act('a', { do: 'cluster', services: [web], slices: [slice('web', endpoints)] });
  await hosts.namespaces.ip('b', 'link set eth0 down');
  await hosts.act('a', { do: 'cluster', outOfReach: ['b'] });
  for (let call = 0; call < 12; call++) {
    t.equal(await hosts.ask('a', IP, 80), 'one');
    t.equal(await hosts.ask('a', HOSTS.a.address, 30080), 'one', 'by the node port');
  }
  await hosts.namespaces.ip('b', 'link set eth0 up');
  await hosts.act('a', { do: 'cluster', outOfReach: [] });
  const answers = new Set<string>();
  for (let call = 0; call < 24; call++) answers.add(await hosts.ask('a', IP, 80));
  t.strictSame([...answers].sort(), ['one', 'two'], 'all again');
});

t.test(
  'proxy: a node port answers on every address of the node, for backends anywhere',
  async (t) => {
    const { hosts, two } = await cluster();
    t.teardown(() => hosts.end());
    await hosts.act('a', {
      do: 'cluster',
      services: [service('web', IP, { port: 80, nodePort: 30080 })],
      slices: [slice('web', [{ ip: two, node: 'b' }])],
    });
    await hosts.addPod('a', 'client');
    t.equal(await hosts.ask('b', '10.78.0.1', 30080), 'two', 'from another host');
    t.equal(await hosts.ask('a', '10.78.0.1', 30080), 'two', 'from the node itself');
    t.equal(await hosts.ask('client', '10.78.0.1', 30080), 'two', 'from a pod');
  },
);

t.test('proxy: a client with affinity stays with its backend until it leaves', async (t) => {
  const { hosts, one, two } = await cluster();
  t.teardown(() => hosts.end());
  const sticky = service('web', IP, { port: 80 }, { sessionAffinity: 'ClientIP' });
  const places = [
    { ip: one, node: 'a', label: 'one' },
    { ip: two, node: 'b', label: 'two' },
  ];
  await hosts.act('a', { do: 'cluster', services: [sticky], slices: [slice('web', places)] });
  await hosts.addPod('a', 'client');
  const first = await hosts.ask('client', IP, 80);
  for (let call = 0; call < 12; call++) t.equal(await hosts.ask('client', IP, 80), first);
  const others = places.filter(({ label }) => label !== first);
  await hosts.act('a', { do: 'cluster', slices: [slice('web', others)] });
  t.equal(await hosts.ask('client', IP, 80), others[0]?.label);
});

t.test('proxy: a client with affinity reaches one pod on all ports of a Service', async (t) => {
  const { hosts, one, two } = await cluster();
  t.teardown(() => hosts.end());
  for (const label of ['one', 'two']) await hosts.serve(label, 8081);
  // With a choice for each port, all of them would agree once in 4096 runs.
  const ports = Array.from({ length: 13 }, (_, at) => ({ name: `p${at}`, port: 80 + at }));
  const sticky = service('web', IP, { port: 80 }, { sessionAffinity: 'ClientIP', ports });
  const places = [
    { ip: one, node: 'a' },
    { ip: two, node: 'b' },
  ];
  const targets = ports.map(({ name, port }) => ({ name, port: 8080 + (port % 2) }));
  const slices = [{ ...slice('web', places), ports: targets }];
  await hosts.act('a', { do: 'cluster', services: [sticky], slices });
  await hosts.addPod('a', 'client');
  const reached = new Set<string>();
  for (const { port } of ports) reached.add(await hosts.ask('client', IP, port));
  t.match([...reached].join(), /^(one|two)$/);
});

t.test('proxy: a port that only another pod serves moves no session', async (t) => {
  const { hosts, one, two } = await cluster();
  t.teardown(() => hosts.end());
  await hosts.addPod('a', 'client');
  const ports = [80, 81].map((port) => ({ name: `p${port}`, port }));
  const services = [service('web', IP, { port: 80 }, { sessionAffinity: 'ClientIP', ports })];
  const sliceOf = (ip: string, node: string, names: readonly string[]) => {
    const whole = slice('web', [{ ip, node }]);
    const metadata = { ...whole.metadata, name: `web-${node}` };
    return { ...whole, metadata, ports: names.map((name) => ({ name, port: 8080 })) };
  };
  const old = sliceOf(two, 'b', ['p80']);
  await hosts.act('a', { do: 'cluster', services, slices: [old] });
  t.equal(await hosts.ask('client', IP, 80), 'two');
  // The rules name the new pod first, because its address is the lower one.
  await hosts.act('a', { do: 'cluster', slices: [old, sliceOf(one, 'a', ['p80', 'p81'])] });
  t.equal(await hosts.ask('client', IP, 81), 'one');
  t.equal(await hosts.ask('client', IP, 80), 'two');
});

t.test('proxy: host ports lead to the pod, and end with it', async (t) => {
  const { hosts } = await cluster();
  t.teardown(() => hosts.end());
  await hosts.addPod('a', 'exposed', [{ protocol: 'TCP', hostPort: 8088, containerPort: 8080 }]);
  await hosts.serve('exposed', 8080);
  t.equal(await hosts.ask('b', '10.78.0.1', 8088), 'exposed');
  t.equal(await hosts.ask('a', '127.0.0.1', 8088), 'exposed', 'from the host itself');
  await hosts.act('a', {
    do: 'detach',
    containerId: 'container-exposed',
    netnsPath: hosts.namespaces.path('exposed'),
    hostPorts: [],
  });
  await t.rejects(hosts.ask('b', '10.78.0.1', 8088), /refused/i);
});

t.test('proxy: a host port does not take the traffic of Ingresses or volumes', async (t) => {
  const { hosts } = await cluster();
  t.teardown(() => hosts.end());
  const ports = [27_000, 28_000];
  await hosts.addPod(
    'a',
    'exposed',
    ports.map((hostPort) => ({ protocol: 'TCP', hostPort, containerPort: 8080 })),
  );
  await hosts.serve('exposed', 8080);
  for (const port of ports) {
    await hosts.serve('a', port);
    t.equal(await hosts.ask('b', '10.244.1.0', port), 'a', 'at the tunnel address');
    t.equal(await hosts.ask('b', '10.78.0.1', port), 'exposed', "at the node's address");
  }
  t.equal(await hosts.ask('two', '10.244.1.0', 28_000), 'a');
  await t.rejects(hosts.ask('two', '10.244.1.0', 27_000), 'a pod does not reach a receiver');
});

t.test('proxy: what listens on 127.0.0.1 alone stays out of reach for pods', async (t) => {
  const { hosts, one } = await cluster(60_000);
  t.teardown(() => hosts.end());
  await hosts.serve('a', 9000);
  t.equal(await hosts.ask('a', '127.0.0.1', 9000), 'a');
  // A pod that may administer its network sends packets for 127.0.0.1 to its host.
  const { namespaces } = hosts;
  await namespaces.run('one', ['sysctl', '-qw', 'net.ipv4.conf.all.route_localnet=1']);
  await namespaces.ip('one', 'addr del 127.0.0.1/8 dev lo');
  t.match(await namespaces.run('one', ['ip', 'route', 'get', '127.0.0.1', 'from', one]), 'eth0');
  await t.rejects(hosts.ask('one', '127.0.0.1', 9000));
  await namespaces.run('a', ['nft', 'flush', 'chain', 'ip', 'skein', 'localhost_guard']);
  t.equal(await hosts.ask('one', '127.0.0.1', 9000), 'a', 'it is the guard that keeps them out');
});

t.test('proxy: an open connection survives changes of its service and a rebuild', async (t) => {
  const { hosts, one, two } = await cluster();
  t.teardown(() => hosts.end());
  const web = service('web', IP, { port: 80 });
  const both = [
    { ip: one, node: 'a' },
    { ip: two, node: 'b' },
  ];
  hosts.namespaces.start('one', ['busybox', 'nc', '-ll', '-p', '9000', '-e', '/bin/cat']);
  const echo = service('echo', '10.96.0.11', { port: 9000 });
  const echoSlice = slice('echo', [{ ip: one, node: 'a' }]);
  const ports = [{ port: 9000, protocol: 'TCP' }];
  await hosts.act('a', {
    do: 'cluster',
    services: [web, echo],
    slices: [slice('web', both), { ...echoSlice, ports }],
  });
  await hosts.addPod('a', 'client');
  const connection = hosts.namespaces.start('client', ['busybox', 'nc', '10.96.0.11', '9000']);
  const heard: string[] = [];
  connection.stdout?.on('data', (chunk: Buffer) => heard.push(chunk.toString()));
  const echoed = async (word: string) => {
    connection.stdin?.write(`${word}\n`);
    await until(`${word} is echoed`, 30_000, () => heard.join('').includes(word));
    t.match(heard.join(''), word);
  };
  await echoed('before');
  await hosts.act('a', { do: 'cluster', slices: [{ ...echoSlice, ports, endpoints: [] }] });
  await echoed('without-backend');
  // An answer that is still to be acknowledged would be sent again, untranslated.
  await until('nothing is under way', 30_000, async () => {
    const sockets = await hosts.namespaces.run('one', ['busybox', 'netstat', '-tn']);
    return /^tcp\s+0\s+0\s.*:9000\s.*ESTABLISHED/m.test(sockets);
  });
  await hosts.namespaces.run('a', ['nft', 'delete', 'table', 'ip', 'skein']);
  // Until it is back the kernel may translate nothing at all: whoever speaks meanwhile is reset.
  await until('the table is back', 30_000, async () => {
    const list = ['nft', 'list', 'table', 'ip', 'skein'];
    return hosts.namespaces.run('a', list).then(
      () => true,
      () => false,
    );
  });
  await echoed('after-the-rebuild');
});

t.test('proxy: a table that others flushed is rebuilt by itself', async (t) => {
  const { hosts, one } = await cluster();
  t.teardown(() => hosts.end());
  const web = service('web', IP, { port: 80 });
  await hosts.act('a', {
    do: 'cluster',
    services: [web],
    slices: [slice('web', [{ ip: one, node: 'a' }])],
  });
  await hosts.namespaces.run('a', ['nft', 'flush', 'ruleset']);
  let answer = '';
  await until('the Service answers again', 30_000, async () => {
    answer = await hosts.ask('a', IP, 80).catch(() => '');
    return answer !== '';
  });
  t.equal(answer, 'one');
});

t.test('proxy: loadBalancerSourceRanges say who may use the load balancer', async (t) => {
  const { hosts, one } = await cluster();
  t.teardown(() => hosts.end());
  const [balancer, external] = ['203.0.113.8', '203.0.113.7'];
  await hosts.namespaces.ip('b', `route add 203.0.113.0/24 via ${HOSTS.a.address}`);
  const client = await hosts.addPod('a', 'client');
  const allow = (...loadBalancerSourceRanges: string[]) => {
    const more = { externalIPs: [external], loadBalancerSourceRanges };
    const web = service('web', IP, { port: 80, nodePort: 30080 }, more);
    const status = { loadBalancer: { ingress: [{ ip: balancer }] } };
    const slices = [slice('web', [{ ip: one, node: 'a' }])];
    return hosts.act('a', { do: 'cluster', services: [{ ...web, status }], slices });
  };
  await allow('10.78.0.0/24', `${HOSTS.b.address}/32`);
  t.equal(await hosts.ask('b', balancer, 80), 'one', 'ranges may overlap');
  await t.rejects(hosts.ask('client', balancer, 80), 'a pod is a source like others');
  await allow(`${client}/32`);
  t.equal(await hosts.ask('client', balancer, 80), 'one');
  await t.rejects(hosts.ask('b', balancer, 80));
  for (const [address, port] of [
    [external, 80],
    [HOSTS.a.address, 30080],
  ] as const) {
    t.equal(await hosts.ask('b', address, port), 'one', `${address}:${port} is not guarded`);
  }
});

t.test(
  'proxy: traffic from outside goes to all pods though that from inside stays here',
  async (t) => {
    const { hosts, one, two } = await cluster();
    t.teardown(() => hosts.end());
    const local = { internalTrafficPolicy: 'Local' };
    await hosts.act('a', {
      do: 'cluster',
      services: [service('web', IP, { port: 80, nodePort: 30080 }, local)],
      slices: [
        slice('web', [
          { ip: one, node: 'a' },
          { ip: two, node: 'b' },
        ]),
      ],
    });
    const heard = { inside: new Set<string>(), outside: new Set<string>() };
    for (let call = 0; call < 24; call++) {
      heard.inside.add(await hosts.ask('a', IP, 80));
      heard.outside.add(await hosts.ask('b', HOSTS.a.address, 30080));
    }
    t.strictSame([...heard.inside], ['one']);
    t.strictSame([...heard.outside].sort(), ['one', 'two']);
  },
);

t.test('proxy: conntrack keeps a half-closed connection for an hour', async (t) => {
  const { hosts } = await cluster();
  t.teardown(() => hosts.end());
  const name = 'net.netfilter.nf_conntrack_tcp_timeout_close_wait';
  t.equal(await hosts.namespaces.run('a', ['sysctl', '-n', name]), '3600\n');
});
