/** A summary on its way from a site into its Site and the hub's metrics. */

import t from 'tap';
import { BACKUP_SCHEDULES } from '../../../../../src/features/backups/kinds/backup-schedule.ts';
import type { FoundProblem } from '../../../../../src/features/fleet/cluster/summary/summarize.ts';
import { runSummaryHub } from '../../../../../src/features/fleet/cluster/summary/summary-hub.ts';
import { runSummarySite } from '../../../../../src/features/fleet/cluster/summary/summary-site.ts';
import type { Site } from '../../../../../src/features/fleet/kinds/site.ts';
import { Instruments } from '../../../../../src/lib/instruments.ts';
import { findCondition } from '../../../../../src/resources/common/conditions.ts';
import { putObject } from '../../../../support/stored-definitions.ts';
import { TestFleet } from '../support.ts';

const CRASH: FoundProblem = {
  severity: 'error',
  reason: 'Crashing',
  cause: 'it crashes',
  remedies: [],
};

t.setTimeout(0);

t.test(
  'summary: the hub follows a site through new leaders and a cut',
  { timeout: 0 },
  async (t) => {
    let survey = async (): Promise<FoundProblem[]> => [];
    const instruments = new Instruments();
    const ports = {
      members: () => [{ ready: 'True', version: '0.4.0' }],
      problems: () => survey(),
    };
    const fleet = await TestFleet.start({
      hubParts: () => [(context) => runSummaryHub(context, { instruments })],
      siteParts: () => [(context) => runSummarySite(context, ports)],
      definitions: [BACKUP_SCHEDULES.definition()],
    });
    t.teardown(() => fleet.stop());
    const north = await fleet.join('north');
    const site = () => fleet.site('north') as Site;
    const summary = () => site().status?.summary;
    const health = () => findCondition(site(), 'Healthy');
    const series = () =>
      [...instruments.text()]
        .filter((line) => / [1-9]\d*\n$/.test(line))
        .map((line) => line.trim());

    const status = { lastSuccessfulTime: '2021-01-01T00:00:00Z' };
    const schedule = {
      apiVersion: 'skein.io/v1',
      kind: 'BackupSchedule',
      metadata: { name: 'nightly' },
      status,
    };
    const operations = [putObject(schedule, { group: 'skein.io', plural: 'backupschedules' })];
    await north.store.transact({ checks: [], operations });
    await fleet.until('the backup is known', () => summary()?.lastBackupTime);
    t.strictSame(summary(), {
      versions: '0.4.0',
      nodes: '1/1',
      problemCount: 0,
      problems: [],
      lastBackupTime: status.lastSuccessfulTime,
    });

    const { resourceVersion } = site().metadata;
    await fleet.pass(120_000);
    t.equal(site().metadata.resourceVersion, resourceVersion, 'no change, no write');

    fleet.cut('north');
    survey = async () => [CRASH];
    await fleet.changeLeader('north');
    await fleet.changeLeader('hub');
    fleet.heal('north');
    await fleet.until('the problem is known', () => health()?.reason === 'ProblemsReported');
    await fleet.pass(1000);
    t.strictSame(series(), [
      'skein_fleet_sites{state="connected"} 1',
      'skein_fleet_unhealthy_sites 1',
    ]);

    survey = () => Promise.reject(new Error('out of order'));
    await fleet.until(
      'the failure is known',
      () => summary()?.problems[0]?.reason === 'SurveyFailed',
    );

    survey = async () => [{ ...CRASH, severity: 'warning' }];
    await fleet.until('the site is healthy', () => health()?.status === 'True');
    t.equal(summary()?.problemCount, 1, 'a warning leaves it healthy');
  },
);
