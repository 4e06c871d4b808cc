/** Tells how to set an option of the OCI runtime in containerd's configuration file. */

import { readFile } from 'node:fs/promises';

export const CONFIG = '/etc/containerd/config.toml';

/** The text of the file; empty if it cannot be read. containerd needs none. */
export function readContainerdConfig(): Promise<string> {
  return readFile(CONFIG, 'utf8').catch(() => '');
}

/**
 * Returns an instruction, and below it the lines of TOML that give the runtime `handler` the
 * `option`, such as `SystemdCgroup = true`. `config` is the text of the file. Pure.
 */
export function howToSetOption(config: string, handler: string, option: string): string {
  const version = Number(/^\s*version\s*=\s*(\d+)/m.exec(config)?.[1] ?? 0);
  const plugin = version >= 3 ? 'io.containerd.cri.v1.runtime' : 'io.containerd.grpc.v1.cri';
  const table = `plugins."${plugin}".containerd.runtimes.${handler}`;
  const headers = config.replaceAll(/["']/g, '').match(/(?<=^\s*\[)[^\]\n]+/gm) ?? [];
  const has = (suffix: string) => headers.some((header) => header.endsWith(`.runtimes.${suffix}`));
  if (has(`${handler}.options`)) {
    return `in ${CONFIG}, set this in the table [${table}.options]:\n${option}`;
  }
  return [
    `add this to the end of ${CONFIG}:`,
    ...(version === 0 && headers.length === 0 ? ['version = 2'] : []),
    // containerd 1.7 drops the defaults of a runtime that the file mentions. Without its type, the
    // runtime starts no container.
    ...(has(handler) ? [] : [`[${table}]`, 'runtime_type = "io.containerd.runc.v2"']),
    `[${table}.options]`,
    option,
  ].join('\n');
}
