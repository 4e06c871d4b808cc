/** The two ways to run a guest's kernel, as command lines. Both boot the same root disk. */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { HostPlan, LabPlan } from '../../../src/lab/plan.ts';
import { runCommand } from '../../../src/lib/linux/command.ts';
import { imageOf } from './images.ts';

/** `debian` is linux-image-amd64 in qemu. */
export const KERNELS = ['user-mode-linux', 'debian'] as const;
export type Kernel = (typeof KERNELS)[number];

/** The interface in the host's network namespace to which the guest's own is connected. */
export const TAP = 'tap0';

const MEMORY_MIB = 2048;

/** Returns the command that runs one boot of the guest, with its console on standard output. */
export function commandOf(kernel: Kernel, lab: LabPlan, host: HostPlan): Promise<string[]> {
  return kernel === 'debian' ? qemu(lab, host) : userModeLinux(lab, host);
}

async function userModeLinux(lab: LabPlan, host: HostPlan): Promise<string[]> {
  const [debian, kernel] = await Promise.all([imageOf('debian'), imageOf('user-mode-linux')]);
  return [
    // Each system call switches between two processes: on one processor, four times faster.
    ...['taskset', '--cpu-list', await processorOf(lab, host), 'setarch', '--addr-no-randomize'],
    // The guest's memory is an unlinked file in TMPDIR.
    ...['env', `--chdir=${kernel}`, 'TMPDIR=/dev/shm', 'LD_LIBRARY_PATH=libc'],
    ...['./linux', 'seccomp=on', `mem=${MEMORY_MIB}M`],
    // Without a folder of its own, a guest could mount all files of this machine.
    ...[`uml_dir=${host.dir}`, 'umid=guest', `hostfs=${host.dir}/guest`],
    ...[`ubd0=${host.dir}/disk.cow,${debian}/root.raw`, 'ubd1r=modules.raw', 'root=/dev/ubda'],
    `vec0:transport=tap,ifname=${TAP},depth=128,gro=1,mac=${host.mac}`,
    ...['con=null', 'con0=null,fd:1', 'security=apparmor'],
    // After a reboot of its own it cannot open the interface again, which it has left open.
    'noreboot',
    'init=/usr/local/sbin/init-user-mode-linux',
    ...parametersOf(lab, host),
  ];
}

async function qemu(lab: LabPlan, host: HostPlan): Promise<string[]> {
  const debian = await imageOf('debian');
  const disk = `${host.dir}/disk.qcow2`;
  if (!existsSync(disk)) {
    await runCommand('qemu-img', ['create', '-fqcow2', '-Fraw', `-b${debian}/root.raw`, disk]);
  }
  // With fixed addresses qemu can reuse the code that it has translated for another process.
  const emulated = ['mitigations=off', 'norandmaps', 'tsc=reliable'];
  const parameters = ['root=/dev/vda', 'console=ttyS0', ...emulated, ...parametersOf(lab, host)];
  return [
    ...['qemu-system-x86_64', '-machine', 'q35', '-nodefaults', '-display', 'none', '-no-reboot'],
    // The first accelerator that qemu can open is used.
    ...((await hasVirtualization()) ? ['-accel', 'kvm'] : []),
    ...['-accel', 'tcg,tb-size=1024', '-cpu', 'Nehalem', '-m', `${MEMORY_MIB}`],
    ...['-kernel', `${debian}/kernel`, '-initrd', `${debian}/initrd`],
    ...['-append', parameters.join(' '), '-serial', 'stdio', '-device', 'virtio-rng-pci'],
    // With cache=unsafe flushes do not wait for this machine's disk, yet outlast qemu's end.
    ...['-drive', `file=${disk},if=virtio,cache=unsafe`],
    ...['-netdev', `tap,id=link,ifname=${TAP},script=no,downscript=no`],
    ...['-device', `virtio-net-pci,netdev=link,mac=${host.mac},romfile=`],
  ];
}

/** Some virtual machines lack it, and yet have a /dev/kvm: one that stops at the guest's start. */
async function hasVirtualization(): Promise<boolean> {
  return /^flags.*\b(vmx|svm)\b/m.test(await readFile('/proc/cpuinfo', 'utf8'));
}

/** The guest's name and network, as systemd takes them (systemd.system-credentials(7)). */
function parametersOf(lab: LabPlan, host: HostPlan): string[] {
  const network = [
    ...['[Match]', `PermanentMACAddress=${host.mac}`, '[Network]'],
    ...lab.subnets.flatMap(({ cidr, gateway }, index) => [
      `Address=${host.addresses[index]}/${cidr.split('/')[1]}`,
      `Gateway=${gateway}`,
      // Nothing answers there, but systemd-resolved has a server to name, as on a real link.
      `DNS=${gateway}`,
    ]),
  ];
  const encoded = Buffer.from(network.join('\n')).toString('base64');
  return [
    'rw',
    `systemd.hostname=${host.name}`,
    `systemd.set_credential_binary=network.network.10-link:${encoded}`,
  ];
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
