/** `skein lab ...`: labs for development and chaos tests. */

import { spawn } from 'node:child_process';
import type { Command } from 'commander';
import { DISK_CONDITIONS, describeDisk, parseDiskCondition } from '../lab/disk-condition.ts';
import { describeRuntimes, RUNTIMES } from '../lab/host-runtime.ts';
import type { LabStatus } from '../lab/index.ts';
import { SkeinError } from '../lib/errors.ts';
import { executable, outputOption, percent, seconds, wholeNumber } from './arguments.ts';
import { addChaosCommand } from './lab-chaos.ts';
import { addHollowCommands } from './lab-hollow.ts';
import { ignoredVariables, type UpFlags, upOptionsOf, withUpFlags } from './lab-up.ts';
import { formatTable, printSecret, say, sayAside } from './output.ts';

const LOG_LINES_SHOWN = 200;

type Named = { readonly name: string };

/** Loads the lab's code only when a lab command runs. */
const load = () => import('../lab/index.ts');

/** Adds `skein lab` and its subcommands. */
export function addLabCommands(program: Command): void {
  const lab = program
    .command('lab')
    .description(
      'run a test cluster on one machine and inject faults; each host is a network namespace with its own container runtime',
    )
    .addHelpText(
      'after',
      '\nEnvironment:\n  SKEIN_LAB_DIR  where labs are kept (default: /var/lib/skein-lab)',
    )
    .enablePositionalOptions()
    .hook('preAction', (_lab, command) => {
      // `lab chaos --plan` only prints the schedule, so it needs no root.
      if (command.getOptionValue('plan') !== true) needRoot();
    });
  addLifeCommands(lab);
  addFaultCommands(lab);
  addAccessCommands(lab);
  addHollowCommands(lab, sub);
  addChaosCommand(lab);
}

/** Throws prerequisite-missing without root, which a lab command needs to enter or change hosts. */
function needRoot(): void {
  if (process.getuid?.() === 0) return;
  throw new SkeinError(
    'prerequisite-missing',
    'skein lab needs root, for namespaces, mounts and container runtimes of its own; run it with sudo',
  );
}

/** Adds a subcommand with the common --name option. */
function sub(lab: Command, usage: string, description: string): Command {
  return lab
    .command(usage)
    .description(description)
    .option('--name <name>', 'which lab: 1 to 12 lower-case letters, digits and dashes', 'lab');
}

function addLifeCommands(lab: Command): void {
  const up = sub(lab, 'up', 'start a lab, or its missing parts; prints the path of the kubeconfig');
  withUpFlags(up).action(async (flags: UpFlags) => {
    const options = { ...upOptionsOf(flags), report: sayAside };
    for (const warning of ignoredVariables(process.env)) sayAside(warning);
    say(`export KUBECONFIG=${await (await load()).labUp(options)}`);
  });
  sub(lab, 'add', "give a running lab a further host; prints the host's name")
    .option('--worker', 'the host joins as an untrusted worker')
    .option('--cluster <name>', 'the cluster of the lab that the host joins (default: main)')
    .action(async ({ name, worker, cluster }: Named & { worker?: boolean; cluster?: string }) => {
      const { labAdd } = await load();
      say(await labAdd({ name, isWorker: worker === true, cluster, report: sayAside }));
    });
  sub(lab, 'down', 'stop a lab and remove everything it created').action(
    async ({ name }: Named) => {
      await (await load()).labDown(name, sayAside);
    },
  );
  sub(lab, 'status', 'show what runs on each host, and its view of the cluster')
    .addOption(outputOption())
    .action(async ({ name, output }: Named & { output: string }) => {
      const status = await (await load()).labStatus(name);
      say(output === 'json' ? JSON.stringify(status, null, 2) : describeLab(status));
    });
  sub(
    lab,
    'start <host>',
    'start whatever is stopped on a host: the host itself, its runtime, Skein',
  )
    .option('--flag <flag...>', 'further flags for this start of `skein up`')
    .option('--program <path>', 'the `skein` that this host runs from now on', executable)
    .action(
      async (host: string, { name, flag, program }: Pick<UpFlags, 'name' | 'flag' | 'program'>) => {
        for (const warning of ignoredVariables(process.env)) sayAside(warning);
        const { labStart } = await load();
        await labStart({ name, host, program, report: sayAside, ...(flag ? { flags: flag } : {}) });
      },
    );
  sub(lab, 'stop <host>', "stop a host's Skein process gracefully (SIGTERM)").action(
    async (host: string, { name }: Named) => {
      await (await load()).labStop(name, host);
    },
  );
}

/** Formats `skein lab status`. */
export function describeLab(status: LabStatus): string {
  const state = (up: boolean) => (up ? 'up' : 'down');
  const rows = status.hosts.map(
    ({ host, address, up, dockerd, containerd, skein, status: node, site }) => [
      host,
      address,
      state(up),
      host === 'witness' ? undefined : state(containerd ?? dockerd),
      state(skein),
      node?.role ?? (site && (site.state === 'running' ? 'witness' : site.state)),
      (node ?? site)?.term,
      node?.revision,
      node?.leader?.node,
    ],
  );
  const hasContainerd = status.hosts.some(({ runtime }) => runtime === 'containerd');
  const header = ['HOST', 'ADDRESS', 'MACHINE', hasContainerd ? 'RUNTIME' : 'DOCKER', 'SKEIN'];
  return [
    formatTable([...header, 'ROLE', 'TERM', 'REVISION', 'LEADER'], rows),
    ...describeRuntimes(status.hosts, status.ociRuntimes),
    ...status.differences.map(({ flag, reason }) => `not the default: ${flag} (${reason})`),
    ...status.hosts.flatMap(describeNat),
    ...status.cuts.map(([a, b]) => `cut: ${a} - ${b}`),
    ...status.oneWayCuts.map(([from, to]) => `cut: ${from} > ${to}, one way`),
    ...status.delays.map(
      ({ a, b, delayMs, lossPercent }) =>
        `delay: ${a} - ${b}: ${delayMs} ms, ${lossPercent} % lost`,
    ),
    ...status.hosts.flatMap(describeFaults),
    ...(status.hollow ? [describeHollow(status.hollow)] : []),
    `kubeconfig: ${status.kubeconfig}`,
    ...(status.clusters ?? []).map(
      ({ name, hosts, kubeconfig }) =>
        `cluster ${name}: ${hosts.join(', ')}; kubeconfig: ${kubeconfig}`,
    ),
  ].join('\n');
}

function describeNat({ host, address, nat }: LabStatus['hosts'][number]): string[] {
  if (!nat) return [];
  const { kind, outerAddresses } = nat.router;
  const outer = kind === 'one-to-one' ? address : outerAddresses.join(',');
  return [`nat: ${host}: ${nat.privateAddresses.join(',')} behind ${outer}, ${kind}`];
}

function describeHollow({ nodes, zones, cut, off }: NonNullable<LabStatus['hollow']>): string {
  return `hollow workers: ${nodes} in ${zones} zones, ${cut.length} cut, ${off.length} without power`;
}

/** Formats the faults of a host's disk, clock, port and processes, one line each. */
function describeFaults({
  host,
  runtime = 'docker',
  faults,
  mtu,
  processFaults,
}: LabStatus['hosts'][number]): string[] {
  const { disk, clockOffsetMs } = faults;
  const { isPaused, isStalled, isOutOfDescriptors, cpuPercent, isRuntimePaused } = processFaults;
  const calls = describeDisk(disk);
  const way = clockOffsetMs > 0 ? 'ahead' : 'behind';
  return [
    ...(calls === '' ? [] : [`disk: ${host}: ${calls}`]),
    ...(clockOffsetMs === 0 ? [] : [`clock: ${host}: ${Math.abs(clockOffsetMs)} ms ${way}`]),
    ...(mtu === undefined ? [] : [`mtu: ${host}: packets of more than ${mtu} bytes are lost`]),
    ...(isPaused ? [`pause: ${host}: Skein`] : []),
    ...(isRuntimePaused ? [`pause: ${host}: ${RUNTIMES[runtime].title}`] : []),
    ...(isStalled ? [`stall: ${host}: the main thread is stuck`] : []),
    ...(cpuPercent === undefined ? [] : [`cpu: ${host}: ${cpuPercent} % of a core`]),
    ...(isOutOfDescriptors ? [`descriptors: ${host}: none is free`] : []),
  ];
}

function addFaultCommands(lab: Command): void {
  sub(lab, 'kill <host|leader>', "SIGKILL a host's Skein process; prints the host's name")
    .option('--whole-host', 'kill everything on the host, containers included, and cut its link')
    .action(async (host: string, options: Named & { wholeHost?: boolean }) => {
      const { describeLoss, labKill } = await load();
      const { name, wholeHost = false } = options;
      const killed = await labKill({ name, host, wholeHost });
      say(killed.host);
      if (killed.lost) sayAside(describeLoss(killed.lost));
    });
  addHostFaultCommands(lab);
  sub(lab, 'cut <a> <b>', 'cut the link between two hosts')
    .option('--one-way', 'drop only what <a> sends to <b>')
    .action(async (a: string, b: string, { name, oneWay }: Named & { oneWay?: boolean }) => {
      await (await load()).labCut(name, [a, b], { oneWay: oneWay === true });
    });
  sub(lab, 'isolate <host>', 'cut a host off from all others').action(
    async (host: string, { name }: Named) => {
      await (await load()).labIsolate(name, host);
    },
  );
  sub(lab, 'heal', 'undo all lasting faults of links, processes, disks and clocks').action(
    async ({ name }: Named) => {
      await (await load()).labHeal(name);
    },
  );
  sub(lab, 'delay', 'delay the link between two hosts in each direction; 0 removes the delay')
    .argument('<a>', 'a host')
    .argument('<b>', 'another host')
    .argument('<ms>', 'milliseconds', wholeNumber)
    .option('--loss <percent>', 'share of frames lost', percent, 0)
    .action(async (a: string, b: string, delayMs: number, options: Named & { loss: number }) => {
      const { labDelay } = await load();
      await labDelay(options.name, { a, b, delayMs, lossPercent: options.loss });
    });
  sub(
    lab,
    'mtu',
    "make a host's link lose large packets, as with a wrong MTU; prints the host's name",
  )
    .argument('<host|leader>', 'the host whose link loses the packets')
    .argument('<bytes>', 'the largest IP packet that passes, 576 to 1499', wholeNumber)
    .action(async (host: string, bytes: number, { name }: Named) => {
      say(await (await load()).labMtu(name, host, bytes));
    });
  sub(
    lab,
    'readdress <host> <address>',
    'give a host another address of the lab, as a new DHCP lease would; then stop and start its Skein. Behind NAT: change the outer address of its router',
  ).action(async (host: string, address: string, { name }: Named) => {
    await (await load()).labReaddress(name, host, address);
  });
}

/** Faults of a process, a disk, a clock. */
function addHostFaultCommands(lab: Command): void {
  sub(lab, 'pause <host|leader>', "freeze a host's Skein process (SIGSTOP); prints the host's name")
    .option('--runtime', 'freeze its dockerd or containerd instead; the containers keep running')
    .action(async (host: string, { name, runtime }: Named & { runtime?: boolean }) => {
      say(await (await load()).labPause(name, host, runtime ? 'runtime' : 'skein'));
    });
  sub(lab, 'resume <host>', "resume a host's paused Skein process and container runtime").action(
    async (host: string, { name }: Named) => {
      await (await load()).labResume(name, host);
    },
  );
  sub(
    lab,
    'stall <host|leader>',
    "stop only the main thread of a host's Skein process; prints the host's name",
  ).action(async (host: string, { name }: Named) => {
    say(await (await load()).labStall(name, host));
  });
  sub(lab, 'cpu', "limit a host's Skein process to a share of one core; prints the host's name")
    .argument('<host|leader>', 'the host whose Skein process is limited')
    .argument('<percent>', 'the share, 1 to 100', percent)
    .action(async (host: string, share: number, { name }: Named) => {
      say(await (await load()).labCpu(name, host, share));
    });
  sub(
    lab,
    'exhaust-descriptors <host|leader>',
    "leave a host's Skein process no free file descriptor; prints the host's name",
  ).action(async (host: string, { name }: Named) => {
    say(await (await load()).labExhaustDescriptors(name, host));
  });
  sub(
    lab,
    'disk <host|leader> <condition>',
    `make a host's disk ${DISK_CONDITIONS}; prints the host's name`,
  ).action(async (host: string, condition: string, { name }: Named) => {
    const { labDisk } = await load();
    say(await labDisk(name, host, parseDiskCondition(condition)));
  });
  sub(
    lab,
    'clock <host|leader> <duration>',
    "set a host's wall clock ahead, e.g. by 1h or 90s; 0 sets it right; prints the host's name",
  )
    .option('--behind', 'set it back instead')
    .action(async (host: string, text: string, options: Named & { behind?: boolean }) => {
      const offsetMs = seconds(text) * (options.behind ? -1000 : 1000);
      say(await (await load()).labClock(options.name, host, offsetMs));
    });
}

function addAccessCommands(lab: Command): void {
  sub(
    lab,
    'kubeconfig',
    'print a kubeconfig with a context for each host; also writes it to a file and reports the path',
  )
    .option('--cluster <name>', 'print the kubeconfig of this cluster of the lab (default: main)')
    .action(async ({ name, cluster }: Named & { cluster?: string }) => {
      const { text, path } = await (await load()).labKubeconfig(name, cluster);
      printSecret(text);
      sayAside(`written to ${path}`); // Not to standard output, which may be redirected to a file.
    });
  sub(
    lab,
    'load-image <archive|image>',
    'put a docker-archive file, or a local image, on every host',
  )
    .option('--cluster <name>', 'only on the hosts of this cluster')
    .action(async (source: string, { name, cluster }: Named & { cluster?: string }) => {
      await (await load()).labLoadImage(name, source, sayAside, { cluster });
    });
  sub(
    lab,
    'exec <host> [command...]',
    "run a command on a host (default: a shell), with this terminal and the command's exit code",
  )
    .passThroughOptions()
    .action(async (host: string, words: string[], _flags: Named, exec: Command) => {
      // The words after the host are the command, except a leading --name and a separating --.
      const { operands, unknown } = exec.parseOptions(words);
      const { name } = exec.opts<Named>();
      process.exitCode = await (await load()).labExec(name, host, [...operands, ...unknown]);
    });
  sub(lab, 'logs <host>', "print the log of a host's Skein process")
    .option('-f, --follow', `print the last ${LOG_LINES_SHOWN} lines and keep printing`)
    .action(async (host: string, options: Named & { follow?: boolean }) => {
      const file = await (await load()).labLogFile(options.name, host);
      const args = options.follow ? ['-n', String(LOG_LINES_SHOWN), '-F'] : ['-n', '+1'];
      const tail = spawn('tail', [...args, file], { stdio: 'inherit' });
      process.exitCode = await new Promise<number>((resolve, reject) => {
        tail.once('error', reject);
        tail.once('exit', (code) => resolve(code ?? 0));
      });
    });
}
