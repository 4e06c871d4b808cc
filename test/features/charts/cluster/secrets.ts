/** Secret values and ciphertext in charts, for the test files of each major version of helm. */

import type { Test } from 'tap';
import { secretWordsOf } from '../../../../src/extension/secrecy/secret-words.ts';
import { atOnce } from '../../../../src/lib/event-loop/time-budget.ts';
import { archiveOf, helmChart } from './objects.ts';
import { type Site, startSite } from './site.ts';

const SHOP = 'web/shop';
const PLANTED = 'Zq7xK2vW9pLm4Rt';
const CIPHERTEXT = 'ENC[AES256_GCM,data:c2VjcmV0,iv:AAAA,tag:AAAA,type:str]';
const packed = async (files?: Record<string, string>) =>
  (await archiveOf(files)).toString('base64');
const chartContent = await packed();

const secret = (site: Site, name: string, stringData: Record<string, string>) =>
  site.client.create('Secret', { metadata: { namespace: 'web', name }, stringData });

/** Waits for the failure and its event. Returns the message, and checks all that users can read. */
async function failsQuietly(t: Test, site: Site, key: string, reason: string): Promise<string> {
  const message = await site.reaches(key, reason);
  const events = () => site.client.informer('Event').list();
  await site.until(() => events().some((one) => one.message === message));
  t.notMatch(JSON.stringify([site.chart(key)?.status, events()]), PLANTED, key);
  return message;
}

export const SECRET_CASES: Record<string, (t: Test, helm: string) => Promise<void>> = {
  async 'no status or event quotes a secret value, wherever it comes from'(t, helm) {
    const site = await startSite(t, helm);
    const range = '{{ range .Values.licences }}{{ end }}';
    await secret(site, 'defaults', {
      chart: await packed({ 'values.yaml': `licences: ${PLANTED}`, 'templates/a.yaml': range }),
    });
    await site.create(helmChart('web/defaults', { chartSecret: { name: 'defaults' } }));
    t.match(
      await failsQuietly(t, site, 'web/defaults', 'InstallFailed'),
      /shop\/templates\/a\.yaml.*\.Values\.licences.*iterate over \[redacted\]/s,
    );

    await secret(site, 'template', {
      chart: await packed({ 'templates/a.yaml': `{{ fail "no ${PLANTED}" }}` }),
      'secret-words': atOnce(secretWordsOf(PLANTED, '')).join(' '),
    });
    await site.create(helmChart('web/template', { chartSecret: { name: 'template' } }));
    t.match(await failsQuietly(t, site, 'web/template', 'InstallFailed'), 'no [redacted]');

    const marked = helmChart('web/marked', { chartContent, set: { refuse: PLANTED } });
    marked.metadata.annotations = { 'skein.io/secret-values': 'true' };
    await site.create(marked);
    t.match(await failsQuietly(t, site, 'web/marked', 'InstallFailed'), '[redacted]');

    await site.create(helmChart('web/open', { chartContent, set: { refuse: 'plain-reason' } }));
    t.match(await site.reaches('web/open', 'InstallFailed'), 'plain-reason');
  },

  async "neither an object's status nor an upgrade gives a secret value away"(t, helm) {
    const site = await startSite(t, helm);
    const template = `{{ with lookup "v1" "ConfigMap" "web" "shop" }}{{ fail .data.values }}{{ end }}`;
    const extra = {
      apiVersion: 'batch/v1',
      kind: 'Job',
      metadata: { name: 'seed' },
      spec: {
        template: { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } },
      },
    };
    await secret(site, 'own', { old: `token: ${PLANTED}`, new: 'token: another' });
    const using = (key: string) => ({ valuesSecrets: [{ name: 'own', keys: [key] }] });
    const archive = await packed({ 'templates/a.yaml': template });
    await site.create(
      helmChart(SHOP, { chartContent: archive, values: { extra }, ...using('old') }),
    );
    await site.reaches(SHOP, 'NotReady');
    const conditions = ['FailureTarget', 'Failed'].map((type) => ({
      type,
      status: 'True',
      message: `bad ${PLANTED}`,
    }));
    await site.client.patch(
      'Job',
      { namespace: 'web', name: 'seed' },
      { type: 'merge', body: { status: { startTime: '2025-01-01T00:00:00Z', conditions } } },
      { subresource: 'status' },
    );
    t.match(await failsQuietly(t, site, SHOP, 'ObjectFailed'), 'Job seed: bad [redacted]');
    await site.patch(SHOP, { spec: using('new') });
    t.match(await failsQuietly(t, site, SHOP, 'UpgradeFailed'), '"token":"[redacted]"');
  },

  async 'ciphertext is deployed only in an object that is meant to carry it'(t, helm) {
    const site = await startSite(t, helm);
    const template = (annotations: string, value: string) =>
      `{apiVersion: v1, kind: Secret, metadata: {name: db, annotations: {${annotations}}},
        data: {password: {{ ${value} | b64enc }} }}`.replace('\n', '');
    const change = async (files: Record<string, string>) =>
      site.patch(SHOP, {
        spec: { chartContent: await packed({ 'templates/all.yaml': '', ...files }) },
      });
    const hashed = { 'templates/a.yaml': template('', '.Values.password | sha256sum') };
    await site.create(helmChart(SHOP, { chartContent, values: { password: CIPHERTEXT } }));
    t.match(await site.reaches(SHOP, 'StillEncrypted'), /^spec.values of the HelmChart is still/);
    await site.patch(SHOP, {
      spec: {
        values: null,
        chartContent: await packed({ ...hashed, 'values.yaml': `password: ${CIPHERTEXT}` }),
      },
    });
    t.match(await site.reaches(SHOP, 'StillEncrypted'), /^values.yaml is still/);
    await change({ key: CIPHERTEXT, 'templates/a.yaml': template('', '.Files.Get "key"') });
    t.match(await site.reaches(SHOP, 'StillEncrypted'), /^Secret db: data.password is still/);
    t.strictSame((await site.client.list('Secret')).items, []);
    await change({
      'values.yaml': `password: ${CIPHERTEXT}`,
      'templates/a.yaml': template('skein.io/ciphertext: keep', '.Values.password'),
    });
    await site.reaches(SHOP, 'Deployed');
  },
};
