/**
 * The Container Device Interface: resolves `vendor/class=name` by the spec files on the node. Docker
 * before 25 has no CDI, so the edits are translated into options that every Docker has.
 */

import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { readTextFile } from '../../../../src/lib/decode-text.ts';
import { messageOf } from '../../../../src/lib/errors.ts';
import { readYaml } from '../../../../src/lib/read-yaml.ts';
import type { ContainerEdits } from './container-edits.ts';

type CdiMount = {
  readonly hostPath: string;
  readonly containerPath: string;
  readonly type?: string;
  readonly options?: readonly string[];
};

type CdiEdits = {
  readonly env?: readonly string[];
  readonly deviceNodes?: readonly { path: string; hostPath?: string; permissions?: string }[];
  readonly mounts?: readonly CdiMount[];
  readonly additionalGids?: readonly (number | string)[];
  readonly hooks?: readonly object[];
  readonly netDevices?: readonly object[];
  readonly intelRdt?: object;
};

type CdiSpec = {
  readonly kind: string;
  readonly containerEdits?: CdiEdits;
  readonly devices: readonly { readonly name: string; readonly containerEdits?: CdiEdits }[];
};

/** A device's own edits, and the edits that all devices of its spec share. */
type Definition = {
  readonly name: string;
  readonly path: string;
  readonly shared: CdiEdits;
  readonly own: CdiEdits;
};

export type CdiOptions = {
  /** The directories of CDI specs. A later directory overrides an earlier one. */
  readonly directories: readonly string[];
  /** Resolves with a text such as `docker://20.10.24`. */
  readonly runtimeVersion: () => Promise<string>;
};

const FIRST_DOCKER_WITH_CDI = 25;
const PROPAGATIONS = ['rshared', 'rslave'] as const;

/**
 * The edits for the named devices. If a device is unknown or unsupported, rejects with a message
 * that says how to fix it.
 */
export async function resolveCdi(
  names: readonly string[],
  { directories, runtimeVersion }: CdiOptions,
): Promise<readonly ContainerEdits[]> {
  const wanted = [...new Set(names)];
  const definitions = await findDefinitions(wanted, directories);
  const edits = [...new Set(definitions.flatMap(({ shared, own }) => [shared, own]))];
  const [feature] = edits.flatMap((one) => untranslatable(one) ?? []);
  if (feature === undefined) return edits.map(translate);
  const version = await runtimeVersion();
  const isOldDocker = Number(/^docker:\/\/(\d+)/.exec(version)?.[1]) < FIRST_DOCKER_WITH_CDI;
  if (!isOldDocker) return [{ cdiDevices: wanted }];
  throw new Error(
    `CDI devices ${wanted.join(', ')} use ${feature}, which ${version} cannot apply: install Docker ${FIRST_DOCKER_WITH_CDI} or newer and enable its CDI feature`,
  );
}

async function findDefinitions(
  names: readonly string[],
  directories: readonly string[],
): Promise<readonly Definition[]> {
  const kinds = names.map((name) => name.split('=', 1)[0] ?? '');
  const known = new Map<string, readonly Definition[]>();
  const problems: string[] = [];
  for (const directory of names.length === 0 ? [] : directories) {
    const found: Definition[] = [];
    const files = await readdir(directory).catch((): string[] => []);
    for (const file of files.filter((name) => /\.(json|yaml)$/.test(name))) {
      const path = join(directory, file);
      try {
        found.push(...(await readSpec(path, kinds)));
      } catch (error) {
        // One vendor's broken file must not hide the devices of others.
        problems.push(`; ${path} is invalid: ${messageOf(error).split('\n', 1)[0]}`);
      }
    }
    for (const [name, all] of Map.groupBy(found, (one) => one.name)) known.set(name, all);
  }
  return names.map((name) => {
    const [first, second] = known.get(name) ?? [];
    if (first === undefined) {
      throw new Error(
        `unresolvable CDI device ${name}: no spec in ${directories.join(' or ')} has it${problems.join('')}`,
      );
    }
    if (second === undefined) return first;
    throw new Error(`CDI device ${name} is in both ${first.path} and ${second.path}: remove one`);
  });
}

/** Parses the file only if it mentions one of `kinds`: a GPU's spec has thousands of lines. */
async function readSpec(path: string, kinds: readonly string[]): Promise<readonly Definition[]> {
  const text = await readTextFile(path);
  const isJson = path.endsWith('.json');
  if (!isJson && !kinds.some((kind) => text.includes(kind))) return [];
  // Read YAML scalars as text: a device may be named `y` or `01`.
  const { kind, devices, containerEdits }: CdiSpec = isJson
    ? JSON.parse(text)
    : readYaml(text, { scalars: 'text' });
  const shared = containerEdits ?? {};
  return devices.map((device) => ({
    name: `${kind}=${device.name}`,
    path,
    shared,
    own: device.containerEdits ?? {},
  }));
}

/** The feature that Docker's API has no option for, if the edits use one. */
function untranslatable({ hooks, netDevices, intelRdt, mounts }: CdiEdits): string | undefined {
  if (hooks?.length) return 'hooks';
  if (netDevices?.length) return 'netDevices';
  if (intelRdt) return 'intelRdt';
  const other = mounts?.find(({ type }) => type && type !== 'bind' && type !== 'none');
  return other && `a mount of type ${other.type}`;
}

function translate({ env, deviceNodes, mounts, additionalGids }: CdiEdits): ContainerEdits {
  return {
    env: env ?? [],
    devices: (deviceNodes ?? []).map(({ path, hostPath, permissions }) => ({
      hostPath: hostPath || path,
      containerPath: path,
      permissions: permissions || 'rwm',
    })),
    mounts: (mounts ?? []).map(({ hostPath, containerPath, options }) => {
      const propagation = PROPAGATIONS.find((one) => options?.includes(one));
      const readOnly = options?.includes('ro') ?? false;
      return { hostPath, containerPath, readOnly, ...(propagation && { propagation }) };
    }),
    groups: (additionalGids ?? [])
      .map(Number)
      .filter((gid) => gid !== 0)
      .map(String),
  };
}
