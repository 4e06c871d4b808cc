/**
 * The root file system of a host: the folder `root` in the host's directory, with the kernel's file
 * systems and some directories of the machine mounted into it. Whatever a runtime, Skein or a pod
 * writes elsewhere stays in that folder, and is deleted with the lab. Pure.
 */

import { DEFAULT_DATA_DIR } from '../control/client.ts';
import { shellQuote } from '../lib/shell-quote.ts';
import { HOST_HOME } from './environment.ts';
import { type MachineFiles, MERGED } from './machine-files.ts';
import type { HostPlan } from './plan.ts';

/** Each of these is a separate mount point, so that a user can remount one without the other. */
const DATA_DIRECTORIES = ['/var/lib/containerd', '/var/lib/docker', DEFAULT_DATA_DIR];
const DIRECTORIES = [
  ...[...MERGED, ...DATA_DIRECTORIES, HOST_HOME, '/dev', '/proc', '/run', '/sys'],
  ...['/etc/cni', '/etc/docker', '/etc/skein', '/etc/ssl', '/etc/pki'],
  ...['/var/log/containers', '/var/log/pods'],
  ...['/var/lib/cni', '/var/lib/kubelet', '/var/lib/skein-machine', '/var/lib/unbound'],
];

/** The entries of /etc that belong to the machine's programs and kernel. A host gets a copy. */
const SYSTEM_FILES = [
  ...['alternatives', 'ld.so.cache', 'ld.so.conf', 'ld.so.conf.d', 'os-release', 'terminfo'],
  ...['passwd', 'group', 'login.defs', 'pam.d', 'security'],
  ...['ethertypes', 'netconfig', 'protocols', 'rpc', 'services'],
  ...['ssl/certs', 'ssl/openssl.cnf', 'pki/ca-trust', 'crypto-policies'],
  ...['apparmor', 'apparmor.d', 'modprobe.d', 'selinux', 'mke2fs.conf'],
];
/** Mounts below /sys that describe the shared kernel. */
const KERNEL_MOUNTS = ['/sys/fs/selinux', '/sys/kernel/security'];
const CGROUPS = '/sys/fs/cgroup';
/**
 * Hidden behind an empty tmpfs. A node reads its registry logins from /root/.docker whatever HOME
 * says, and would otherwise use the machine's.
 */
const CREDENTIALS = ['/root/.docker'];

/** Returns the shell commands that make a host's root the root of their new mount namespace. */
export function rootScript(host: HostPlan, machine: MachineFiles): string[] {
  const root = shellQuote(`${host.dir}/root`);
  return [
    'mount --make-rprivate /',
    `mkdir -p ${root}`,
    // Make the root unbindable. The lab's directory is mounted into the host, which would otherwise
    // see its own mounts there a second time.
    `mount --rbind --make-unbindable ${root} ${root}`,
    `cd ${root}`,
    ...ownFiles(host),
    ...kernelMounts(),
    ...machineMounts(machine),
    'mount --make-private .',
    ...DATA_DIRECTORIES.map((path) => `mountpoint -q .${path} || mount --bind .${path} .${path}`),
    'mkdir run/machine',
    'pivot_root . run/machine',
    'umount --lazy /run/machine',
    'rmdir /run/machine',
    // Make all mounts shared, as systemd does. A pod's mount propagation needs a shared mount.
    'mount --make-rshared /',
  ];
}

/** Creates only what is missing, so that changes outlast a restart of the host. */
function ownFiles({ name }: HostPlan): string[] {
  const texts = {
    hostname: name,
    hosts: `127.0.0.1 localhost\n127.0.1.1 ${name}\n::1 localhost ip6-localhost ip6-loopback`,
    'nsswitch.conf': 'passwd: files\ngroup: files\nhosts: files dns',
    // Queries to the machine's name server would only time out.
    'resolv.conf': '# a lab has no name server',
  };
  const links = {
    'var/run': '../run',
    'var/lock': '../run/lock',
    'etc/mtab': '../proc/self/mounts',
  };
  return [
    `mkdir -p ${DIRECTORIES.map((path) => `.${path}`).join(' ')}`,
    // The lab's command may have created these directories with a stricter umask.
    'chmod 755 . var var/lib',
    'has() { [ -e "$1" ] || [ -L "$1" ]; }',
    `for path in ${SYSTEM_FILES.map((file) => `etc/${file}`).join(' ')}; do`,
    '  if [ -e /$path ] && ! has $path; then cp -RH --preserve=mode /$path $path; fi',
    'done',
    // A host does not see the machine's /opt/cni, because add-ons write there. Give the host a copy
    // if the machine has CNI plugins nowhere else.
    'if [ -d /opt/cni/bin ] && ! has opt/cni && ! has /usr/lib/cni && ! has /usr/libexec/cni; then',
    '  mkdir opt/cni && cp -RH /opt/cni/bin opt/cni/bin',
    'fi',
    ...Object.entries(texts).map(
      ([file, text]) => `has etc/${file} || echo ${shellQuote(text)} > etc/${file}`,
    ),
    'has etc/machine-id || tr -d - < /proc/sys/kernel/random/uuid > etc/machine-id',
    ...Object.entries(links).map(([path, target]) => link(path, target)),
  ];
}

function kernelMounts(): string[] {
  return [
    'mount -t proc proc proc',
    // A new sysfs lists the host's network interfaces instead of the machine's.
    'mount -t sysfs sysfs sys',
    ...cgroupMounts(),
    ...KERNEL_MOUNTS.map((path) => `if [ -d ${path} ]; then mount --rbind ${path} .${path}; fi`),
    'mount --rbind /dev dev',
    'mount -t tmpfs -o nosuid,nodev tmpfs dev/shm',
    'if [ -d dev/mqueue ]; then mount -t mqueue mqueue dev/mqueue; fi',
    'mount -t tmpfs -o mode=755,size=64m tmpfs run',
    'mkdir run/lock',
  ];
}

/**
 * crun refuses a machine that has controllers both in cgroup v1 and in v2. On such a machine a host
 * gets only the hierarchies of v1, which are the ones that Docker and Skein use there.
 */
function cgroupMounts(): string[] {
  return [
    `if grep -qs . ${CGROUPS}/unified/cgroup.controllers; then`,
    `  mount -t tmpfs -o mode=755 tmpfs .${CGROUPS}`,
    `  for path in ${CGROUPS}/*; do`,
    '    if [ -L $path ]; then cp -P $path .$path',
    `    elif [ $path != ${CGROUPS}/unified ]; then mount --bind -o X-mount.mkdir $path .$path; fi`,
    '  done',
    `else mount --rbind ${CGROUPS} .${CGROUPS}; fi`,
  ];
}

function machineMounts({ links, readOnly, writable }: MachineFiles): string[] {
  const inHost = (path: string) => shellQuote(`.${path}`);
  const bind = (path: string) =>
    `mount --rbind -o X-mount.mkdir ${shellQuote(path)} ${inHost(path)}`;
  const protect = (path: string) => `mount -o remount,bind,ro ${inHost(path)}`;
  return [
    ...links.map(({ path, target }) => link(`.${path}`, target)),
    ...readOnly.flatMap(({ path, mounts }) => [
      bind(path),
      protect(path),
      // A mount may have ended since the machine's mounts were listed.
      ...mounts.map((point) => `${protect(point)} || ! mountpoint -q ${inHost(point)}`),
    ]),
    ...writable.map(bind),
    ...CREDENTIALS.map(
      (path) => `if [ -d .${path} ]; then mount -t tmpfs -o mode=700 tmpfs .${path}; fi`,
    ),
  ];
}

function link(path: string, target: string): string {
  return `has ${shellQuote(path)} || ln -s -- ${shellQuote(target)} ${shellQuote(path)}`;
}
