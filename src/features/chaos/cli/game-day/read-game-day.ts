/** Reads a user's file with one GameDay. Its spec is left to the API's validation. */

import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { escapeControls } from '../../../../cli/output.ts';
import { messageOf, SkeinError } from '../../../../lib/errors.ts';
import { isRecord } from '../../../../lib/is-record.ts';
import { readYaml } from '../../../../lib/read-yaml.ts';
import { ABORT_ANNOTATION, type GameDay } from '../../kinds/game-day.ts';
import { AUTHOR_ANNOTATION, PAUSE_ANNOTATION } from '../../kinds/kinds.ts';

export type Overrides = {
  /** `--namespace`, which the file must not contradict. */
  readonly namespace?: string | undefined;
  /** `--seed`, which replaces the seed in the file. */
  readonly seed?: number | undefined;
};

/**
 * A valid GameDay name. It is checked here because it also becomes the name of the report's files.
 */
const NAME = /^[a-z0-9]([-a-z0-9.]{0,198}[a-z0-9])?$/;
/**
 * The metadata of an earlier run, which a file from `kubectl get -o yaml` contains. It is removed.
 */
const METADATA_OF_A_RUN = [
  ...['uid', 'resourceVersion', 'generation', 'creationTimestamp', 'managedFields'],
  ...['generateName', 'ownerReferences'],
];
const ANNOTATIONS_OF_A_RUN = [
  ...[ABORT_ANNOTATION, PAUSE_ANNOTATION, AUTHOR_ANNOTATION],
  'kubectl.kubernetes.io/last-applied-configuration',
];

/** `-` is standard input. Rejects with config-invalid, naming the file. */
export async function readGameDay(path: string, overrides: Overrides): Promise<GameDay> {
  try {
    const content = await (path === '-' ? buffer(process.stdin) : readFile(path));
    return gameDayOf(readYaml(content), overrides);
  } catch (cause) {
    const problem = messageOf(cause).replace(/^E[A-Z]+: (.*?), \w+(?: '.*')?$/s, '$1');
    const file = path === '-' ? 'standard input' : path;
    throw new SkeinError('config-invalid', escapeControls(`${file}: ${problem}`), { cause });
  }
}

function gameDayOf(value: unknown, { namespace, seed }: Overrides): GameDay {
  if (value === null) throw new Error('it is empty; expected a GameDay');
  if (!isRecord(value)) throw new Error('expected a GameDay, with apiVersion, kind and spec');
  const { apiVersion, kind, metadata, spec, items } = value;
  if (kind === 'List' && Array.isArray(items) && items.length === 1) {
    return gameDayOf(items[0], { namespace, seed });
  }
  if (kind !== 'GameDay') {
    const found = typeof kind === 'string' ? `${kind}; apply other kinds with kubectl` : 'none';
    throw new Error(`kind: expected GameDay, found ${found}`);
  }
  if (apiVersion !== 'skein.io/v1') throw new Error('apiVersion: expected skein.io/v1');
  if (!isRecord(spec)) throw new Error('spec: expected steadyState and faults, indented below it');
  return {
    ...without(value, ['status']),
    metadata: metadataOf(isRecord(metadata) ? metadata : {}, namespace),
    spec: seed === undefined ? spec : { ...spec, seed },
  } as unknown as GameDay;
}

function metadataOf(metadata: Record<string, unknown>, asked: string | undefined): object {
  const { generateName, annotations } = metadata;
  const prefix = typeof generateName === 'string' ? generateName.replace(/-$/, '') : undefined;
  const name = metadata['name'] ?? prefix;
  const namespace = metadata['namespace'] || asked;
  if (typeof name !== 'string' || !NAME.test(name)) {
    throw new Error('metadata.name: expected a name of lower-case letters, digits, "-" and "."');
  }
  if (namespace !== undefined && typeof namespace !== 'string') {
    throw new Error('metadata.namespace: expected a string; put it in quotes');
  }
  if (asked !== undefined && namespace !== asked) {
    throw new Error(`metadata.namespace is ${namespace}, but --namespace is ${asked}; drop one`);
  }
  return {
    ...without(metadata, [...METADATA_OF_A_RUN, 'namespace']),
    ...(isRecord(annotations) && { annotations: without(annotations, ANNOTATIONS_OF_A_RUN) }),
    ...(namespace && { namespace }),
    name,
  };
}

function without(record: Record<string, unknown>, keys: readonly string[]): object {
  return Object.fromEntries(Object.entries(record).filter(([key]) => !keys.includes(key)));
}
