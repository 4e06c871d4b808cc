import t from 'tap';
import { dormantSettings, unusedSettings } from '../../src/node/worker/unused-settings.ts';
import { resolveConfig } from '../../src/settings/config.ts';
import { testdir } from '../support/testdir.ts';

function warningFor(flags: Record<string, unknown>): Promise<string | undefined> {
  const manifestsDir = testdir(t);
  const { config, given } = resolveConfig({ flags: { ...flags, manifestsDir }, environment: {} });
  return unusedSettings(config, given);
}

t.test('worker: it warns of the settings that only a replica obeys', async (t) => {
  t.equal(await warningFor({ ingress: 'off', logLevel: 'debug' }), undefined);
  t.match(await warningFor({ ingress: 'on' }), /no effect: --ingress;/);
  t.match(await warningFor({ auditLogPath: '/var/log/audit' }), /no effect: --audit-log-path;/);
});

t.test('worker: settings of the store and of Raft get a warning, but are no fault', async (t) => {
  t.equal(await warningFor({ storeQuotaMib: 512, votersMax: 3 }), undefined);
  t.match(
    dormantSettings(new Set(['storeQuotaMib', 'votersMax'])),
    /promotion: --store-quota-mib, --voters-max$/,
  );
  t.equal(dormantSettings(new Set(['replicasMax', 'zone'])), undefined);
});
