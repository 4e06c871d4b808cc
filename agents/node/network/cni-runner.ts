/**
 * Runs CNI plugins (specification 1.0.0): ADD in the order of the configuration, each plugin seeing the result of the one
 * before; DEL in reverse. A plugin that hangs is killed at its deadline; what it printed says why it failed.
 */

import { once } from 'node:events';
import { access } from 'node:fs/promises';
import { abortError } from '../../../src/lib/async.ts';
import { messageOf, SkeinError } from '../../../src/lib/errors.ts';
import { isRecord } from '../../../src/lib/is-record.ts';
import { jsonOrUndefined } from '../../../src/lib/json-or-undefined.ts';
import { installCommand } from '../../../src/lib/linux/packages.ts';
import { type RunningProgram, startProgram } from '../../../src/lib/linux/program.ts';
import type { CniResult } from '../common/pod-attachment.ts';
import { assignsIpv6, type CniConfig, type CniPlugin } from './cni.ts';
import { disableDad } from './sysctls.ts';

export type CniContainer = {
  readonly containerId: string;
  /** Empty on DEL when the namespace is gone. */
  readonly netnsPath: string;
  /** CNI_ARGS: K8S_POD_NAME and the like. */
  readonly args: Readonly<Record<string, string>>;
  /** The result of ADD, passed to DEL as prevResult; some plugins need it. */
  readonly result?: CniResult;
};

export type CniRunner = {
  /**
   * Rejects with prerequisite-missing, network-failed or aborted; the caller must then call `del`.
   */
  add(config: CniConfig, container: CniContainer, signal?: AbortSignal): Promise<CniResult>;
  /** True if the plugin is installed. */
  has(type: string): Promise<boolean>;
  /** Runs DEL for every plugin, then rejects with the first failure. */
  del(config: CniConfig, container: CniContainer, signal?: AbortSignal): Promise<void>;
};

export type CniRunnerOptions = {
  /** A plugin that runs longer is killed. Default 20 s. */
  readonly deadlineMs?: number;
};

/** The pod's interface. */
export const INTERFACE = 'eth0';
const OUTPUT_BYTES_MAX = 1024 * 1024;
const QUOTED_MAX = 500;

/** The program of plugin `type`; throws prerequisite-missing when it is in none of `directories`. */
export async function findPlugin(type: string, directories: readonly string[]): Promise<string> {
  for (const directory of directories) {
    const path = `${directory}/${type}`;
    const found = await access(path).then(
      () => true,
      () => false,
    );
    if (found) return path;
  }
  throw new SkeinError(
    'prerequisite-missing',
    `the CNI plugin "${type}" is in none of ${directories.join(', ')}; install it with: ${installCommand(['containernetworking-plugins'])}`,
  );
}

/** Runs plugins found in `binDirs`, the first directory first. */
export function createCniRunner(
  binDirs: readonly string[],
  { deadlineMs = 20_000 }: CniRunnerOptions = {},
): CniRunner {
  const call = async (command: 'ADD' | 'DEL', options: Call): Promise<string> => {
    const { config, plugin, container, previous, signal } = options;
    const { cniVersion, name } = config;
    const input = { ...plugin, cniVersion, name, ...(previous ? { prevResult: previous } : {}) };
    const program = await findPlugin(plugin.type, binDirs);
    const env = {
      PATH: process.env['PATH'] ?? '',
      CNI_COMMAND: command,
      CNI_CONTAINERID: container.containerId,
      CNI_NETNS: container.netnsPath,
      CNI_IFNAME: INTERFACE,
      CNI_PATH: binDirs.join(':'),
      CNI_ARGS: Object.entries({ IgnoreUnknown: '1', ...container.args })
        .map(([key, value]) => `${key}=${value}`)
        .join(';'),
    };
    return new PluginRun({ program, env, deadlineMs, signal }).run(JSON.stringify(input));
  };
  return {
    has: (type) =>
      findPlugin(type, binDirs).then(
        () => true,
        () => false,
      ),
    async add(config, container, signal) {
      // A failure only makes ADD slower; if the namespace is gone, the plugin reports it.
      if (assignsIpv6(config)) await disableDad(container.netnsPath).catch(() => {});
      let previous: CniResult | undefined;
      for (const plugin of config.plugins) {
        const text = await call('ADD', { config, plugin, container, previous, signal });
        if (text.trim() !== '') previous = parseResult(plugin.type, text);
      }
      return previous ?? {};
    },
    async del(config, container, signal) {
      let failure: unknown;
      const previous = delTakesPrevResult(config.cniVersion) ? container.result : undefined;
      for (const plugin of [...config.plugins].reverse()) {
        await call('DEL', { config, plugin, container, previous, signal }).catch(
          (error: unknown) => {
            failure ??= error;
          },
        );
      }
      if (failure !== undefined) throw failure;
    },
  };
}

/** DEL gets prevResult since version 0.4.0 of the specification. */
function delTakesPrevResult(cniVersion: string): boolean {
  const [major = 0, minor = 0] = cniVersion.split('.').map(Number);
  return major > 0 || minor >= 4;
}

type Call = {
  readonly config: CniConfig;
  readonly plugin: CniPlugin;
  readonly container: CniContainer;
  readonly previous?: CniResult | undefined;
  readonly signal: AbortSignal | undefined;
};

function parseResult(type: string, text: string): CniResult {
  const value = jsonOrUndefined(text);
  if (isRecord(value)) return value as CniResult;
  const output = JSON.stringify(text.slice(0, QUOTED_MAX));
  throw new SkeinError('network-failed', `CNI plugin ${type} answered no result: ${output}`);
}

/** The message of a CNI error object, or '' if the output is not such an object. */
function reportedBy(output: string): string {
  const { msg, details } = (jsonOrUndefined(output) ?? {}) as { msg?: unknown; details?: unknown };
  return [msg, details].filter((part) => typeof part === 'string' && part !== '').join(': ');
}

type RunOptions = {
  readonly program: string;
  readonly env: NodeJS.ProcessEnv;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
};

/** One run of one plugin. */
class PluginRun {
  readonly #options: RunOptions;
  #output = '';
  #errors = '';

  constructor(options: RunOptions) {
    this.#options = options;
  }

  /** Resolves with the plugin's output; rejects with the error it reports. */
  async run(input: string): Promise<string> {
    const { program, env, deadlineMs, signal } = this.#options;
    if (signal?.aborted) throw abortError(signal);
    // A process group of its own: a plugin's helpers (ipam plugins) end with it.
    const child = this.#start(program, env);
    return new Promise((resolve, reject) => {
      const settle = (outcome: () => void): void => {
        clearTimeout(timer);
        signal?.removeEventListener('abort', onAbort);
        outcome();
      };
      const end = (error: SkeinError): void => {
        child.kill();
        // Close the pipes instead of waiting for their end: a helper that has left the process
        // group may keep them open indefinitely.
        child.stdout.destroy();
        child.stderr.destroy();
        settle(() => reject(error));
      };
      const onAbort = () => signal && end(abortError(signal));
      signal?.addEventListener('abort', onAbort, { once: true });
      const timer = setTimeout(
        () => end(this.#failure(`it did not end within ${deadlineMs / 1000} s`)),
        deadlineMs,
      );
      child.stdout.on('data', (chunk: Buffer) => {
        this.#output += chunk.toString('utf8');
        if (this.#output.length > OUTPUT_BYTES_MAX) end(this.#failure('its output is too long'));
      });
      child.stderr.on('data', (chunk: Buffer) => {
        this.#errors = (this.#errors + chunk.toString('utf8')).slice(-QUOTED_MAX);
      });
      child.stdin.on('error', () => {}); // A plugin that exits early prints the reason.
      const read = [child.stdout, child.stderr].map((stream) => once(stream, 'close'));
      void Promise.all([child.ended, ...read]).then(([ended]) => {
        const output = reportedBy(this.#output) || this.#errors.trim();
        if ('code' in ended && ended.code === 0) settle(() => resolve(this.#output));
        else {
          const how = 'code' in ended ? ended.code : ended.signal;
          settle(() => reject(this.#failure(output || `it ended with ${how}`)));
        }
      });
      child.stdin.end(input);
    });
  }

  #start(program: string, env: NodeJS.ProcessEnv): RunningProgram {
    try {
      return startProgram(program, [], { env, ownGroup: true });
    } catch (cause) {
      throw this.#failure(messageOf(cause), cause);
    }
  }

  #failure(what: string, cause?: unknown): SkeinError {
    const text = `CNI plugin ${this.#options.program}: ${what}`;
    return new SkeinError('network-failed', text, { retryable: true, cause });
  }
}
