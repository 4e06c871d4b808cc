/** Keeps the decrypted words of a release out of the site's messages, and out of its charts'. */

import {
  CIPHERTEXT_ANNOTATION,
  hasCiphertext,
} from '../../../../../agents/common/manifests/ciphertext.ts';
import type { ManifestObject } from '../../../../../agents/common/manifests/documents.ts';
import type { Trouble } from '../../../../extension/releases/health.ts';
import { type Redactor, redactorOf } from '../../../../extension/secrecy/redactor.ts';
import {
  type SecretWords,
  secretValuesOf,
  secretWordsIn,
} from '../../../../extension/secrecy/secret-words.ts';
import { systemClock } from '../../../../lib/clock.ts';
import { runYielding } from '../../../../lib/event-loop/time-budget.ts';
import { parseJson } from '../../../../lib/exact-json.ts';
import { mergeJson } from '../../../../lib/merge-json.ts';
import {
  SECRET_VALUES_ANNOTATION,
  SECRET_WORDS_KEY,
} from '../../../../resources/foreign/helm-releases.ts';
import type { BundleContent } from '../../kinds/bundle-content.ts';
import { secretWordsListedIn } from '../../kinds/secret-words-file.ts';

/** What is secret in one release. */
export class Secrecy {
  readonly redact: Redactor;
  readonly #ofContent: SecretWords;
  readonly #all: ReadonlySet<string>;

  /**
   * If anything of the Bundle was decrypted, all of the site's values count as secret: the content
   * cannot list their words, since it is the same for sites with other values.
   */
  static async of(content: BundleContent, values: object): Promise<Secrecy> {
    const listed = await secretWordsListedIn(content);
    if (listed === undefined) return new Secrecy([], []);
    const ofValues = secretValuesOf(JSON.stringify(values), content.namespace);
    return new Secrecy(listed, await runYielding(ofValues, systemClock));
  }

  private constructor(ofContent: SecretWords, ofValues: SecretWords) {
    this.#ofContent = ofContent;
    this.#all = new Set([...ofContent, ...ofValues]);
    this.redact = redactorOf(this.#all);
  }

  /** Returns the trouble with a redacted message. */
  hide<T extends Trouble | undefined>(trouble: T): T {
    return trouble && { ...trouble, message: this.redact(trouble.message) };
  }

  /** Marks a HelmChart or HelmChartConfig of the files if it has secret words in its values. */
  async markManifest(object: ManifestObject): Promise<ManifestObject> {
    if (this.#all.size === 0 || !object.apiVersion.startsWith('helm.cattle.io/')) return object;
    const words = await runYielding(secretWordsIn(object.json, this.#all), systemClock);
    return words.length > 0 ? annotated(object, SECRET_VALUES_ANNOTATION, 'true') : object;
  }

  /**
   * Completes an object that the site makes for the Bundle's chart. The Secret with the archive gets
   * the archive's decrypted words. The Secret with the values may hold ciphertext for a carrier
   * among the chart's objects, which only the controller of charts can tell.
   */
  markGenerated(object: ManifestObject): ManifestObject {
    const { data = {} } = object.kind === 'Secret' ? JSON.parse(object.json) : {};
    if (data.values !== undefined && hasCiphertext(data.values))
      return annotated(object, CIPHERTEXT_ANNOTATION, 'keep');
    if (data.chart === undefined || this.#ofContent.length === 0) return object;
    return patched(object, { data: { [SECRET_WORDS_KEY]: btoa(this.#ofContent.join(' ')) } });
  }
}

const annotated = (object: ManifestObject, name: string, value: string): ManifestObject =>
  patched(object, { metadata: { annotations: { [name]: value } } });

const patched = (object: ManifestObject, patch: object): ManifestObject => ({
  ...object,
  unmarkedJson: object.json,
  json: JSON.stringify(mergeJson(parseJson(object.json), patch)),
});
