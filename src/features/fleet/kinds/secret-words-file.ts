/**
 * Tells a site which words of a Bundle were decrypted, so that the site keeps them out of its
 * messages. The content lists their digests in a file that has only a comment, which a site of
 * release 0.5.0 reads as a manifest without objects.
 */

import { textsOfArchive } from '../../../extension/releases/chart-archive.ts';
import { type SecretWords, secretWordsIn } from '../../../extension/secrecy/secret-words.ts';
import { systemClock } from '../../../lib/clock.ts';
import { runYielding } from '../../../lib/event-loop/time-budget.ts';
import type { BundleSpec } from './bundle.ts';
import { type BundleContent, packFile, unpackFiles } from './bundle-content.ts';
import { withChanges } from './content-changes.ts';

/** This name cannot collide with a user's manifest, since hidden files are not read. */
const FILE = '.secret-words.yaml';

/**
 * Adds the file to a spec that was made from files with these decrypted words. Each content lists
 * only the words that it has itself, so that no site can guess the passwords of another.
 */
export async function withSecretWords(spec: BundleSpec, words: SecretWords): Promise<BundleSpec> {
  if (words.length === 0) return spec;
  const all = new Set(words);
  const adding = async <T extends Pick<BundleContent, 'files'>>(to: T, whole: BundleContent) => {
    const { chart } = whole;
    const texts = [
      ...(await unpackFiles(whole)).values(),
      ...((chart && (await textsOfArchive(chart))?.values()) || []),
    ];
    const found = await runYielding(secretWordsIn(texts.join('\n'), all), systemClock);
    const file = await packFile(FILE, `# ${found.toSorted().join(' ')}\n`);
    return { ...to, files: [...(to.files ?? []), file] };
  };
  const overlays = [];
  for (const overlay of spec.overlays ?? []) {
    const changes = overlay.content;
    const content = changes && (await adding(changes, withChanges(spec.content, changes)));
    overlays.push(content ? { ...overlay, content } : overlay);
  }
  const content = await adding(spec.content, spec.content);
  return { ...spec, content, ...(spec.overlays && { overlays }) };
}

/**
 * Returns the decrypted words of a content. Returns undefined if nothing was decrypted, and an
 * empty list if the decrypted words are all in the Bundle's values.
 */
export async function secretWordsListedIn({
  files,
}: BundleContent): Promise<SecretWords | undefined> {
  const file = files?.find(({ name }) => name === FILE);
  if (file === undefined) return undefined;
  return String((await unpackFiles({ files: [file] })).get(FILE)).match(/\w+/g) ?? [];
}
