import t from 'tap';
import { evaluateContainerd } from '../../../src/host/doctor/containerd-checks.ts';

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
};

t.test(
  "doctor: containerd's network and cgroup driver are compared with the machine",
  async (t) => {
    for (const [facts, expected, finding] of [
      [{}, {}, { level: 'ok', detail: /2\.1\.9.*systemd.*\/opt\/cni\/bin/ }],
      [{ network: undefined }, { network: undefined }, { level: 'ok' }],
      [{ network: 'podman' }, {}, { level: 'error', detail: /"podman" instead of "skein"/ }],
      [{ groupDriver: 'cgroupfs' }, {}, { level: 'warning', remedy: /SystemdCgroup = true/ }],
      [{}, { hasSystemd: false }, { level: 'error', remedy: /SystemdCgroup = false/ }],
    ] as const) {
      const found = evaluateContainerd({ ...FACTS, ...facts }, { ...EXPECTED, ...expected });
      t.match(found, { length: 1, 0: finding });
    }
  },
);
