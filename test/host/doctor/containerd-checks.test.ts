import t from 'tap';
import { evaluateContainerd, remedyForStart } from '../../../src/host/doctor/containerd-checks.ts';
import { howToSetOption } from '../../../src/host/doctor/containerd-options.ts';

const FACTS = {
  version: '2.1.9',
  settings: { cni: { confDir: '/etc/cni/net.d' } },
  groupDriver: 'systemd',
  handler: { name: 'runc', program: 'runc' },
  pluginDirectories: ['/opt/cni/bin'],
  network: 'skein',
} as const;
const EXPECTED = {
  confDir: '/etc/cni/net.d',
  isSameConfDir: true,
  network: 'skein',
  hasSystemd: true,
  config: '',
};

t.test(
  "doctor: containerd's network and cgroup driver are compared with the machine",
  async (t) => {
    for (const [facts, expected, finding] of [
      [{}, {}, { level: 'ok', detail: /2\.1\.9.*systemd.*\/opt\/cni\/bin/ }],
      [{ network: undefined }, { network: undefined }, { level: 'ok' }],
      [{ network: 'podman' }, {}, { level: 'error', detail: /"podman" instead of "skein"/ }],
      [{ groupDriver: 'cgroupfs' }, {}, { level: 'ok', advice: /SystemdCgroup = true/ }],
      [{}, { hasSystemd: false }, { level: 'error', remedy: /SystemdCgroup = false/ }],
    ] as const) {
      const found = evaluateContainerd({ ...FACTS, ...facts }, { ...EXPECTED, ...expected });
      t.match(found, { length: 1, 0: finding });
    }
  },
);

t.test("doctor: the lines for an option fit containerd's configuration file", async (t) => {
  const runc = 'plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc';
  const runc3 = 'plugins."io.containerd.cri.v1.runtime".containerd.runtimes.runc';
  const type = 'runtime_type = "io.containerd.runc.v2"';
  for (const [config, lines] of [
    ['', ['version = 2', `[${runc}]`, type, `[${runc}.options]`]],
    ['version = 2\n[plugins]\n', [`[${runc}]`, type, `[${runc}.options]`]],
    [`version = 2\n# [${runc}.options]\n`, [`[${runc}]`, type, `[${runc}.options]`]],
    [`version = 2\n  [${runc}]\n`, [`[${runc}.options]`]],
    ['version = 3\n', [`[${runc3}]`, type, `[${runc3}.options]`]],
    [`version = 3\n  [${runc3.replaceAll('"', "'")}.options]\n`, []],
  ] as const) {
    const [, ...toml] = howToSetOption(config, 'runc', 'A = true').split('\n');
    t.strictSame(toml, [...lines, 'A = true']);
  }
});

t.test('doctor: a start that may have failed over the OOM score names the setting', async (t) => {
  const setting = /restrict_oom_score_adj = true/;
  t.match(remedyForStart("can't get final child's PID from pipe: EOF"), setting);
  t.notMatch(remedyForStart('exec: "runc": executable file not found'), setting);
});
