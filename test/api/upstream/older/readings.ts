/** One object, many versions: an object written in an old one is read in every version that a server has of its kind. */

import { existsSync, readFileSync } from 'node:fs';
import { parseAllDocuments } from 'yaml';
import type { Ask, Sample } from '../exchange.ts';
import { outcomeOf } from '../outcome.ts';

/** The differences between the written object and the one read in a version. */
export type Reading = {
  readonly name: string;
  readonly version: string;
  readonly effects: readonly string[];
};

/** Tab-separated: the object's name, the version it was read in, effects. */
export const TABLE = new URL('readings.tsv', import.meta.url);
const OBJECTS = new URL('objects.yaml', import.meta.url);

/** Fields that only some releases add, in every version. */
const OF_RELEASES =
  /^\/(status|metadata\/(selfLink|generation)|spec\/(jobTemplate\/spec\/)?(completionMode|podReplacementPolicy|suspend|backoffLimit|persistentVolumeClaimRetentionPolicy|seLinuxMount|volumeClaimTemplates\/0\/(kind|apiVersion)))=/;

export const objects = (): readonly Sample[] =>
  parseAllDocuments(readFileSync(OBJECTS, 'utf8')).map((document) => document.toJS() as Sample);

export function readTable(): readonly Reading[] {
  if (!existsSync(TABLE)) return [];
  return readFileSync(TABLE, 'utf8')
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => {
      const [name = '', version = '', ...effects] = line.split('\t');
      return { name, version, effects };
    });
}

export const lineOf = ({ name, version, effects }: Reading): string =>
  [name, version, ...effects].join('\t');

/** Writes an object, reads it in all versions, and removes it. Empty if its own version is not served. */
export async function readingsOf(ask: Ask, object: Sample): Promise<readonly Reading[]> {
  const { apiVersion, kind, metadata } = object;
  const collections = await collectionsOf(ask, kind);
  const written = collections.get(apiVersion);
  if (written === undefined) return [];
  const { code, body } = await ask('POST', written, object);
  if (code !== 201) throw new Error(`${apiVersion} ${metadata.name}: ${body.message}`);
  const readings: Reading[] = [];
  for (const [version, path] of collections) {
    const answer = await ask('GET', `${path}/${metadata.name}`);
    parseAnnotations(answer.body);
    const outcome = outcomeOf({ ...object, apiVersion: version }, answer);
    const effects = typeof outcome === 'string' ? [outcome] : [...outcome];
    const kept = effects.filter((effect) => !OF_RELEASES.test(effect)).sort();
    readings.push({ name: metadata.name, version, effects: kept });
  }
  await ask('DELETE', `${written}/${metadata.name}?gracePeriodSeconds=0`);
  return readings;
}

/** Annotations that hold JSON are compared as such, whatever the order of its fields. */
function parseAnnotations({ metadata }: Sample): void {
  const { annotations = {} } = metadata as { annotations?: Record<string, unknown> };
  for (const [name, text] of Object.entries(annotations)) {
    if (/^[[{]/.test(String(text))) annotations[name] = JSON.parse(String(text));
  }
}

/** The collection path of a kind, by version. */
async function collectionsOf(ask: Ask, kind: string): Promise<ReadonlyMap<string, string>> {
  const { body } = await ask('GET', '/apis');
  const groups = body.groups as { versions: { groupVersion: string }[] }[];
  const versions = groups.flatMap((group) => group.versions.map((one) => one.groupVersion));
  const collections = new Map<string, string>();
  for (const version of ['v1', ...versions]) {
    const root = version === 'v1' ? '/api/v1' : `/apis/${version}`;
    const { body: list } = await ask('GET', root);
    const resources = (list.resources ?? []) as {
      name: string;
      kind: string;
      namespaced: boolean;
    }[];
    const found = resources.find((one) => one.kind === kind && !one.name.includes('/'));
    if (found === undefined) continue;
    const place = found.namespaced ? 'namespaces/default/' : '';
    collections.set(version, `${root}/${place}${found.name}`);
  }
  return collections;
}
