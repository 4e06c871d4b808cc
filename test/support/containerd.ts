/** A containerd for a test, in a network namespace of its own, and its complete removal. */

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmod, mkdir, mkdtemp, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type { CniNetwork } from '../../agents/node/common/pod-attachment.ts';
import { defaultConfig } from '../../agents/node/network/cni.ts';
import { Cri } from '../../agents/node/pods/runtime/containerd/cri.ts';
import { busyboxTar } from '../../agents/node/pods/runtime/sandbox-image.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { CRUN, DEBIAN_TESTING, removeDaemonRemains, TEST_APPLETS, until } from './dockerd.ts';
import { layeredImage } from './layered-image.ts';

/** The folders of the programs, which `scripts/test` unpacks. Debian 12's containerd is too old. */
export const CONTAINERDS = {
  newest: DEBIAN_TESTING,
  oldest: '/var/cache/skein-test/containerd-1.7/bin',
  unsupported: '/usr/bin',
} as const;

export type ContainerdOptions = {
  /** Default: the variable SKEIN_TEST_CONTAINERD, else `newest`. */
  readonly daemon?: keyof typeof CONTAINERDS;
  /** The default OCI runtime. Default: the variable SKEIN_TEST_RUNTIME, else `runc`. */
  readonly runtime?: 'runc' | 'crun';
  /** Use the network namespace of this process, which must have unshared it. Default false. */
  readonly sharesNetwork?: boolean;
  /** Changes the text of config.toml. */
  readonly configure?: (config: string) => string;
};

export type TestContainerd = {
  readonly socketPath: string;
  readonly netns: string;
  /** A directory that is deleted with the daemon. */
  readonly directory: string;
  /** For `RuntimeOptions.logRoot`. */
  readonly logRoot: string;
  /** For `RuntimeOptions.execRoot`. */
  readonly execRoot: string;
  /** The network that containerd gives to sandboxes. */
  readonly network: CniNetwork;
  /** Runs `ctr` in the namespace of CRI. */
  ctr(args: readonly string[], input?: Uint8Array): Promise<string>;
  /** Imports an image that contains busybox. */
  importBusybox(name: string): Promise<void>;
  /** Ends the daemon, whose containers run on, awaits `meanwhile`, and starts the daemon again. */
  restart(meanwhile?: () => Promise<void>): Promise<void>;
  /** Ends everything the daemon started and removes all of its files. */
  stop(): Promise<void>;
};

/** A name that no registry answers to. */
export const PINNED_SANDBOX_IMAGE = 'registry.invalid/pause:1';
const START_DEADLINE_MS = 30_000;
const PLUGINS = '/usr/lib/cni';

let started = 0;

/** Starts a daemon; it answers when this resolves. Call `stop` also when a test fails. */
export async function startContainerd(options: ContainerdOptions = {}): Promise<TestContainerd> {
  const directory = await mkdtemp(join(tmpdir(), 'skein-containerd-'));
  // A pod with a user namespace must reach its root below this directory.
  await chmod(directory, 0o711);
  const netns = `sk-containerd-${process.pid}-${started++}`;
  const create = options.sharesNetwork ? ['attach', netns, String(process.pid)] : ['add', netns];
  await runCommand('ip', ['netns', ...create]);
  await runCommand('ip', ['-n', netns, 'link', 'set', 'lo', 'up']);
  const daemon = new Daemon(directory, netns, options);
  try {
    await daemon.configure();
    await daemon.start();
  } catch (error) {
    await daemon.stop();
    throw error;
  }
  return daemon;
}

class Daemon implements TestContainerd {
  readonly directory: string;
  readonly netns: string;
  readonly socketPath: string;
  readonly logRoot: string;
  readonly execRoot: string;
  readonly network: CniNetwork;
  readonly #options: ContainerdOptions;
  readonly #programs: string;
  #process: ChildProcess | undefined;
  #log = '';

  constructor(directory: string, netns: string, options: ContainerdOptions) {
    this.directory = directory;
    this.netns = netns;
    this.#options = options;
    this.socketPath = join(directory, 'c.sock');
    this.logRoot = join(directory, 'log');
    this.execRoot = join(directory, 'execs');
    const name = options.daemon ?? process.env['SKEIN_TEST_CONTAINERD'] ?? 'newest';
    this.#programs = CONTAINERDS[name as keyof typeof CONTAINERDS];
    const config = defaultConfig(['10.244.7.0/24'], 1500, directory);
    this.network = { ...config, confDir: join(directory, 'net.d'), binDirs: [PLUGINS] };
  }

  async configure(): Promise<void> {
    const at = (name: string) => join(this.directory, name);
    const { configure = (text) => text, runtime = process.env['SKEIN_TEST_RUNTIME'] } =
      this.#options;
    const { confDir, binDirs: _, ...network } = this.network;
    await mkdir(confDir);
    await writeFile(join(confDir, '10-skein.conflist'), JSON.stringify(network));
    await writeFile(at('crun'), CRUN, { mode: 0o755 });
    const config = `version = 2
root = "${at('root')}"
state = "${at('state')}"
[grpc]
  address = "${this.socketPath}"
[plugins."io.containerd.internal.v1.opt"]
  path = "${at('opt')}"
[plugins."io.containerd.nri.v1.nri"]
  disable = true
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${PINNED_SANDBOX_IMAGE}"
  restrict_oom_score_adj = true
  netns_mounts_under_state_dir = true
[plugins."io.containerd.grpc.v1.cri".cni]
  bin_dir = "${PLUGINS}"
  conf_dir = "${confDir}"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
  runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc.options]
  BinaryName = "${runtime === 'crun' ? at('crun') : 'runc'}"
  Root = "${at('runc')}"
`;
    await writeFile(at('config.toml'), configure(config));
  }

  async start(): Promise<void> {
    const command = [
      `${this.#programs}/containerd`,
      '--config',
      join(this.directory, 'config.toml'),
    ];
    const child = spawn('nsenter', [`--net=/run/netns/${this.netns}`, ...command], {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, PATH: `${this.#programs}:${process.env['PATH']}` },
    });
    this.#process = child;
    child.stderr.on('data', (chunk: Buffer) => {
      this.#log = (this.#log + chunk.toString()).slice(-4000);
    });
    await until('containerd answers', START_DEADLINE_MS, async () => {
      if (child.exitCode !== null) throw new Error(`containerd ended: ${this.#log}`);
      // The answer is an error if a test has turned CRI off.
      const isReady = (error: Error) => /unknown service/.test(error.message);
      return this.#withCri(({ runtime }) => runtime.version({})).then(() => true, isReady);
    });
  }

  ctr(args: readonly string[], input?: Uint8Array): Promise<string> {
    const flags = [`--address=${this.socketPath}`, '--namespace=k8s.io'];
    return runCommand(
      `${this.#programs}/ctr`,
      [...flags, ...args],
      input ? { input: Readable.from([input]) } : {},
    );
  }

  async importBusybox(name: string): Promise<void> {
    const { archive } = await layeredImage(name, [await busyboxTar(TEST_APPLETS)]);
    await this.ctr(['images', 'import', '-'], archive);
    await this.#withCri(({ images }) =>
      until(`CRI shows ${name}`, START_DEADLINE_MS, async () =>
        Boolean((await images.imageStatus({ image: { image: name } })).image),
      ),
    );
  }

  async restart(meanwhile?: () => Promise<void>): Promise<void> {
    await this.#end();
    await meanwhile?.();
    await this.start();
  }

  async stop(): Promise<void> {
    await this.#withCri(async ({ runtime }) => {
      const { items } = await runtime.listPodSandbox({});
      await Promise.allSettled(
        items.map(({ id }) => runtime.removePodSandbox({ podSandboxId: id })),
      );
    }).catch(() => {});
    await this.#end();
    await removeDaemonRemains(this.directory, this.netns);
  }

  async #end(): Promise<void> {
    const child = this.#process;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    child.kill('SIGTERM');
    await once(child, 'exit');
  }

  async #withCri<T>(work: (cri: Cri) => Promise<T>): Promise<T> {
    const cri = new Cri(this.socketPath);
    try {
      return await work(cri);
    } finally {
      cri.close();
    }
  }
}
