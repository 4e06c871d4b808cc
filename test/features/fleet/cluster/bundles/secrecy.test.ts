/** How the decrypted words of a folder reach a site, and the controller of charts there. */

import t from 'tap';
import { Sequence } from '../../../../../agents/common/manifests/sequence.ts';
import { decodeDocument } from '../../../../../src/extension/object-api-port.ts';
import { secretWordsOf } from '../../../../../src/extension/secrecy/secret-words.ts';
import { render } from '../../../../../src/features/fleet/cluster/bundles/render.ts';
import { completeSpec } from '../../../../../src/features/fleet/folder/settings-file.ts';
import type { BundleSpec } from '../../../../../src/features/fleet/kinds/bundle.ts';
import { withSecretWords } from '../../../../../src/features/fleet/kinds/secret-words-file.ts';
import { partsBySite } from '../../../../../src/features/fleet/kinds/site-settings.ts';
import { systemClock } from '../../../../../src/lib/clock.ts';
import { atOnce, TimeBudget } from '../../../../../src/lib/event-loop/time-budget.ts';
import { archiveOf } from '../../../charts/cluster/objects.ts';

const wordsOf = (text: string) => atOnce(secretWordsOf(text, ''));
const chartWith = (name: string, value: string) => ({
  name: `${name}.yaml`,
  text: `{apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: {name: ${name}}, spec: {set: {a: ${value}}}}`,
});

async function renderAt(name: string, spec: BundleSpec) {
  const site = { name, labels: {} };
  const { content, values } = partsBySite(spec)(site);
  const release = { replicas: [], deadlineSeconds: 60, keepFailed: false };
  const source = {
    bundle: 'shop',
    release,
    content,
    inputs: { site, values },
    isAdministrator: true,
  };
  return render(
    source,
    { decode: decodeDocument, stored: () => undefined },
    new TimeBudget(systemClock),
  );
}

const LATE =
  '{apiVersion: v1, kind: ConfigMap, metadata: {name: a, annotations: {argocd.argoproj.io/sync-wave: "1"}}}';
const plain = completeSpec({
  selector: {},
  content: {
    chart: (await archiveOf({ 'files/key': 'InArchive7' })).toString('base64'),
    files: [
      chartWith('closed', 'InFile7'),
      chartWith('open', 'public'),
      { name: 'late.yaml', text: LATE },
    ],
  },
  overlays: [
    { name: 'south', sites: ['south'], content: { files: [chartWith('closed', 'OfSouth7')] } },
  ],
});
const spec = await withSecretWords(plain, wordsOf('InArchive7 InFile7 OfSouth7'));

t.test('bundles: a site knows its own decrypted words, and none of another site', async (t) => {
  const redactedAt = async (site: string) =>
    (await renderAt(site, spec)).secrecy.redact('InArchive7 InFile7 OfSouth7');
  t.equal(await redactedAt('north'), '[redacted] [redacted] OfSouth7');
  t.equal(await redactedAt('south'), '[redacted] InFile7 [redacted]');
});

t.test('bundles: the controller of charts is told what is secret', async (t) => {
  const objects = (await renderAt('north', spec)).objects.map(({ json }) => JSON.parse(json));
  const marked = objects.filter(({ metadata }) => metadata.annotations?.['skein.io/secret-values']);
  t.strictSame(
    marked.map(({ metadata }) => metadata.name),
    ['closed'],
  );
  t.match(
    atob(objects.find(({ data }) => data?.chart).data['secret-words']),
    wordsOf('InArchive7')[0],
  );
});

t.test('bundles: these marks make no hook of a deployed revision run again', async (t) => {
  const digestOf = async (one: BundleSpec) =>
    new Sequence({} as never, (await renderAt('north', one)).objects, () => ({}) as never)
      .annotations;
  t.ok(Object.keys(await digestOf(plain)).length > 0);
  t.strictSame(await digestOf(spec), await digestOf(plain));
});
