/** The ways to run a guest's kernel, as command lines, and the root disk that each boots. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { HostPlan, LabPlan } from '../../../src/lab/plan.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { imageOf, type Recipe } from './images.ts';

export type Kernel = keyof typeof BOOTS;

/** For each kernel: the recipe of its root disk, and what runs it. */
const BOOTS = {
  'user-mode-linux': { root: 'debian', command: withAppArmor },
  containerd: { root: 'containerd', command: withAppArmor },
  selinux: { root: 'selinux', command: withSeLinux },
  debian: { root: 'debian', command: qemuAmd64 },
  arm64: { root: 'arm64', command: qemuArm64 },
} as const satisfies Record<string, { root: Recipe; command: unknown }>;

/** The first is the default. */
export const KERNELS = Object.keys(BOOTS) as Kernel[];

/** The interface in the host's network namespace to which the guest's own is connected. */
export const TAP = 'tap0';

/** A guest's memory, unless its start names another size. */
export const MEMORY_MIB = 2048;

/** With fixed addresses qemu can reuse the code that it has translated for another process. */
const EMULATED = ['mitigations=off', 'norandmaps'];

type Machine = { readonly lab: LabPlan; readonly host: HostPlan; readonly memoryMib: number };
/** `image` is the folder of the root disk. */
type Boot = Machine & { readonly image: string };

/** Returns the folder of the image whose root disk the kernel boots. */
export function rootImageOf(kernel: Kernel): Promise<string> {
  return imageOf(BOOTS[kernel].root);
}

/** Returns the command that runs one boot of the guest, with its console on standard output. */
export async function commandOf(kernel: Kernel, machine: Machine): Promise<string[]> {
  return BOOTS[kernel].command({ ...machine, image: await rootImageOf(kernel) });
}

function withAppArmor(boot: Boot): Promise<string[]> {
  return userModeLinux(boot, ['security=apparmor', networkdParameter(boot)]);
}

function withSeLinux(boot: Boot): Promise<string[]> {
  return userModeLinux(boot, ['security=selinux', networkManagerParameter(boot)]);
}

async function userModeLinux(boot: Boot, parameters: string[]): Promise<string[]> {
  const { lab, host, image, memoryMib } = boot;
  const kernel = await imageOf('user-mode-linux');
  return [
    // Each system call switches between two processes: on one processor, four times faster.
    ...['taskset', '--cpu-list', await processorOf(lab, host), 'setarch', '--addr-no-randomize'],
    // The guest's memory is an unlinked file in TMPDIR.
    ...['env', `--chdir=${kernel}`, 'TMPDIR=/dev/shm', 'LD_LIBRARY_PATH=libc'],
    ...['./linux', 'seccomp=on', `mem=${memoryMib}M`],
    // Without a folder of its own, a guest could mount all files of this machine.
    ...[`uml_dir=${host.dir}`, 'umid=guest', `hostfs=${host.dir}/guest`],
    ...[`ubd0=${host.dir}/disk.cow,${image}/root.raw`, 'ubd1r=modules.raw', 'root=/dev/ubda'],
    `vec0:transport=tap,ifname=${TAP},depth=128,gro=1,mac=${host.mac}`,
    ...['con=null', 'con0=null,fd:1'],
    // After a reboot of its own it cannot open the interface again, which it has left open.
    'noreboot',
    // This kernel corrupts its memory when a process with an io_uring forks, as Node.js does.
    'sysctl.kernel.io_uring_disabled=2',
    'init=/usr/local/sbin/init-user-mode-linux',
    ...['rw', `systemd.hostname=${host.name}`, ...parameters],
  ];
}

async function qemuAmd64(boot: Boot): Promise<string[]> {
  return [
    ...['qemu-system-x86_64', '-machine', 'q35', '-cpu', 'Nehalem'],
    // The first accelerator that qemu can open is used.
    ...((await hasVirtualization()) ? ['-accel', 'kvm'] : []),
    ...(await qemuOptions(boot, ['console=ttyS0', 'tsc=reliable', networkdParameter(boot)])),
  ];
}

async function qemuArm64(boot: Boot): Promise<string[]> {
  const parameters = [
    ...['console=ttyAMA0', 'quiet', 'cryptomgr.notests', 'init_on_alloc=0', ipParameter(boot)],
    ...['systemd.show_status=false', 'systemd.default_timeout_start_sec=20min'],
  ];
  return [
    // The processor of a Raspberry Pi 5: it has 16K pages, and no costly pointer authentication.
    ...['qemu-system-aarch64', '-machine', 'virt,gic-version=3', '-cpu', 'cortex-a76'],
    ...(await qemuOptions(boot, parameters)),
  ];
}

async function qemuOptions(boot: Boot, parameters: string[]): Promise<string[]> {
  const { host, image, memoryMib } = boot;
  const disk = `${host.dir}/disk.qcow2`;
  if (!existsSync(disk)) {
    await runCommand('qemu-img', ['create', '-fqcow2', '-Fraw', `-b${image}/root.raw`, disk]);
  }
  const system = ['root=/dev/vda', 'rw', `systemd.hostname=${host.name}`];
  return [
    ...['-nodefaults', '-display', 'none', '-no-reboot', '-serial', 'stdio'],
    ...['-accel', 'tcg,tb-size=1024', '-m', `${memoryMib}`, '-device', 'virtio-rng-pci'],
    ...['-kernel', `${image}/kernel`, '-initrd', `${image}/initrd`],
    ...['-append', [...parameters, ...EMULATED, ...system].join(' ')],
    // With cache=unsafe flushes do not wait for this machine's disk, yet outlast qemu's end.
    // A guest of user-mode Linux holds a read lock on the whole root image, and qemu mistakes that
    // lock for a conflict. No guest writes to the image, so qemu need not lock the image.
    ...['-drive', `file=${disk},if=virtio,cache=unsafe,backing.file.locking=off`],
    ...['-netdev', `tap,id=link,ifname=${TAP},script=no,downscript=no`],
    ...['-device', `virtio-net-pci,netdev=link,mac=${host.mac},romfile=`],
  ];
}

/** Some virtual machines lack it, and yet have a /dev/kvm: one that stops at the guest's start. */
async function hasVirtualization(): Promise<boolean> {
  return /^flags.*\b(vmx|svm)\b/m.test(await readFile('/proc/cpuinfo', 'utf8'));
}

/** The guest's network, as systemd takes it (systemd.system-credentials(7)). */
function networkdParameter({ lab, host }: Boot): string {
  const network = [
    ...['[Match]', `PermanentMACAddress=${host.mac}`, '[Network]'],
    ...lab.subnets.flatMap(({ cidr, gateway }, index) => [
      `Address=${host.addresses[index]}/${cidr.split('/')[1]}`,
      `Gateway=${gateway}`,
      // Nothing answers there, but systemd-resolved has a server to name, as on a real link.
      `DNS=${gateway}`,
    ]),
  ];
  return `systemd.set_credential_binary=network.network.10-link:${encode(network)}`;
}

/** The same as a profile (nm-settings-keyfile(5)), which the init script of the recipe stores. */
function networkManagerParameter({ lab, host }: Boot): string {
  const profile = [
    ...['[connection]', 'id=link', 'type=ethernet', 'interface-name=vec0'],
    ...lab.subnets.flatMap(({ cidr, gateway }, index) => [
      cidr.includes(':') ? '[ipv6]' : '[ipv4]',
      'method=manual',
      `address1=${host.addresses[index]}/${cidr.split('/')[1]},${gateway}`,
      `dns=${gateway}`,
    ]),
  ];
  return `link=${encode(profile)}`;
}

/** The same as commands of `ip`, which the initrd of the recipe runs. */
function ipParameter({ lab, host }: Boot): string {
  const commands = lab.subnets.flatMap(({ cidr, gateway }, index) => [
    `address add ${host.addresses[index]}/${cidr.split('/')[1]} dev eth0`,
    `route add default via ${gateway}`,
  ]);
  return `link=${encode(['link set eth0 up', ...commands, ''])}`;
}

function encode(lines: readonly string[]): string {
  return Buffer.from(lines.join('\n')).toString('base64');
}

/** Spreads guests over the processors that this process may use. */
async function processorOf(lab: LabPlan, host: HostPlan): Promise<string> {
  const status = await readFile('/proc/self/status', 'utf8');
  const ranges = /^Cpus_allowed_list:\s*(\S+)/m.exec(status)?.[1] ?? '0';
  const allowed = ranges.split(',').flatMap((range) => {
    const [first = 0, last = first] = range.split('-').map(Number);
    return Array.from({ length: last - first + 1 }, (_, offset) => first + offset);
  });
  return String(allowed[(lab.index + lab.hosts.indexOf(host)) % allowed.length]);
}
