/**
 * The server blocks of the Corefile and of coredns-custom, which k3s and AKS import into theirs:
 * a key `*.server` has further blocks, a key `*.override` plugins for the block of `.`. Pure.
 */

import { basename } from 'node:path';
import { messageOf } from '../../../src/lib/errors.ts';
import { type Context, ignore } from './config-reading.ts';
import { type Directive, parseCorefile } from './corefile.ts';
import { isDnsName, normalizeName } from './records.ts';

/** One directive, with its place. */
export type Plugin = Directive & { readonly context: Context };

export type ServerBlock = {
  readonly zones: readonly string[];
  readonly plugins: readonly Plugin[];
  /** Undefined for the block of `.` that stands in for the Corefile of k3s. */
  readonly context: Context | undefined;
};

const CUSTOM_IMPORT = /(^|\/)\*\.(server|override)$/;

/**
 * Returns all server blocks. coredns-custom applies whether or not the Corefile imports it, since
 * there may be no Corefile.
 */
export function serverBlocks(coredns: Context, custom: Context): ServerBlock[] {
  const keys = Object.keys(custom.data).sort();
  const ofKeys = (suffix: string) =>
    keys.filter((key) => key.endsWith(suffix)).flatMap((key) => directivesOf(custom, key));
  const blocks = [...directivesOf(coredns, 'Corefile'), ...ofKeys('.server')].flatMap(toBlock);
  const overrides = ofKeys('.override');
  const index = blocks.findIndex(({ zones }) => zones.includes('.'));
  const root = blocks[index];
  if (root) blocks[index] = { ...root, plugins: [...overrides, ...root.plugins] };
  else blocks.unshift({ zones: ['.'], plugins: overrides, context: undefined });

  const files = new Set(
    blocks.flatMap(({ plugins }) => plugins.map(({ words }) => basename(words[1] ?? ''))),
  );
  for (const key of keys) {
    if (/\.(server|override)$/.test(key) || files.has(key)) continue;
    ignore(custom, `${key}: only keys that end in .server or .override are read`);
  }
  const [other] = Object.keys(coredns.data);
  if (other !== undefined && coredns.data['Corefile'] === undefined) {
    ignore(coredns, `${other}: there is no key "Corefile"`);
  }
  return blocks;
}

function directivesOf(outer: Context, key: string): Plugin[] {
  try {
    return placed(outer, key, parseCorefile(outer.data[key] ?? ''));
  } catch (error) {
    ignore(outer, `the whole ${key}, because of ${messageOf(error)}`);
    return [];
  }
}

function placed(outer: Context, key: string, directives: readonly Directive[]): Plugin[] {
  return directives
    .filter(({ words: [name, path = ''] }) => !(name === 'import' && CUSTOM_IMPORT.test(path)))
    .map((one) => ({ ...one, context: { ...outer, place: `${key} line ${one.line}` } }));
}

function toBlock({ words, block, context }: Plugin): ServerBlock[] {
  const zones = words.map((word) => normalizeName(word.replace(/^dns:\/\/|(:53)?,?$/g, '') || '.'));
  if (block.length === 0 || !zones.every((zone) => zone === '.' || isDnsName(zone))) {
    ignore(context, 'expected a block for domain names on port 53');
    return [];
  }
  const [key = ''] = context.place?.split(' ') ?? [];
  return [{ zones, plugins: placed(context, key, block), context }];
}
