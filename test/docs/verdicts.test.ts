/** docs/reference/verdicts.md leaves out no kind, command or reason, and has the code's ages. */

import { globSync, readFileSync } from 'node:fs';
import t from 'tap';

const ROOT = new URL('../../', import.meta.url).pathname;
const read = (path: string) => readFileSync(`${ROOT}${path}`, 'utf8');
const PAGE = read('docs/reference/verdicts.md');
const UNIT_MS: Record<string, number> = { s: 1000, min: 60_000, h: 3_600_000 };
const PACES = 'src/diagnostics/traffic/observations.ts PACES';
const SURVEYS = 'src/diagnostics/overview/surveys.ts';
const PROBER = 'agents/node/network/probes/prober.ts';
const CERTIFICATES = 'src/features/certificates/cluster/common/tracked.ts RECHECK_MS';
const SITE_GRACE = 'src/features/fleet/cluster/sites/hub/decide-site.ts GRACE_MS';

/** By the start of a row: for each of its ages the file, and the names that lead to the number. */
const AGES: Record<string, readonly string[]> = {
  '`skein why`: no problems': [`${SURVEYS} PAUSE_MIN_MS`, `${PACES} overview probeMs`],
  "The console's overview": [`${SURVEYS} PAUSE_MAX_MS`],
  '`/readyz`': ['agents/node/pods/supervisor/inventory.ts RELIST_MS'],
  'Node Ready': ['src/membership/liveness/failure-detector.ts LOST_MS'],
  'Node without pressure': ['agents/node/pods/eviction/eviction.ts SYNC_MS'],
  'Node with its pod network': [
    `${PROBER} ROUND_INTERVAL_MS`,
    `${PROBER} METERED_INTERVAL_MS answered`,
  ],
  'Service, Ingress': [
    `${PACES} object probeMs`,
    `${PACES} alerts probeMs`,
    `${PACES} alerts meteredMs`,
  ],
  NetworkPolicy: ['agents/node/policy/agent.ts VERIFY_MS'],
  APIService: ['agents/cluster/api-services/api-services-controller.ts CHECK_MS'],
  HorizontalPodAutoscaler: ['agents/cluster/autoscaler/autoscaler-controller.ts PERIOD_MS'],
  'External DNS': ['agents/cluster/external-dns/reconcile-zones.ts REPAIR_MS'],
  TLSCertificate: [CERTIFICATES],
  CertificateIssuer: [CERTIFICATES],
  'Local claim': ['agents/node/volumes/local/volume-checks.ts CHECK_MS healthy'],
  'Claim not full': ['agents/node/volumes/full-volumes.ts MEASURE_MS'],
  ReplicatedVolume: ['src/features/volumes/node/copy-watch.ts CHECK_INTERVAL_MS'],
  'Copies equal': ['src/features/volumes/kinds/scrub.ts SCRUB_INTERVAL_SECONDS'],
  Manifest: ['agents/node/manifests/folder.ts POLL_MS'],
  'Site and Hub': [
    'src/mesh/fleet/limits.ts siteIdleMs',
    `${SITE_GRACE} lost`,
    `${SITE_GRACE} unseen`,
  ],
  'Site Healthy': ['src/features/fleet/cluster/summary/summary-site.ts PAUSE_MAX_MS'],
};

/** Reads the source, since most of these constants are private. NaN if there is none. */
function constantMs(place: string): number {
  const [file = '', ...names] = place.split(' ');
  const path = names.map((name) => `\\b${name}(?: =|:) `).join('[^;]*?');
  const factors = new RegExp(`${path}([\\d_ *]+)`).exec(read(file))?.[1] ?? 'NaN';
  const unitMs = place.endsWith('_SECONDS') ? 1000 : 1;
  return factors.split('*').reduce((ms, one) => ms * Number(one.replaceAll('_', '')), unitMs);
}

t.test('docs: each age of a verdict is that of the code', async (t) => {
  const stated = PAGE.split('\n').flatMap((row) => {
    const agesMs = [...row.matchAll(/([\d.]+) (s|min|h)\b/g)].map(
      ([, count, unit = '']) => Number(count) * Number(UNIT_MS[unit]),
    );
    const name = Object.keys(AGES).find((start) => row.startsWith(`| ${start}`));
    return agesMs.length > 0 ? [[name ?? row, agesMs]] : [];
  });
  const actual = Object.entries(AGES).map(([name, places]) => [name, places.map(constantMs)]);
  t.strictSame(stated, actual);
});

t.test("docs: verdicts.md has each of Skein's own kinds", async (t) => {
  const kinds = read('docs/reference/kinds.md').match(/(?<=^## )\w+$|(?<=^- )\w+(?= \(`)/gm) ?? [];
  t.ok(kinds.length > 25, `${kinds.length} kinds`);
  t.strictSame(
    kinds.filter((kind) => !new RegExp(`\\b${kind}\\b`).test(PAGE)),
    [],
  );
});

t.test('docs: verdicts.md has each command, or its group', async (t) => {
  const commands = read('docs/reference/commands.md').match(/(?<=^#+ )skein .+/gm) ?? [];
  const named = PAGE.match(/(?<=`)skein( [a-z][\w-]*)+/g) ?? [];
  const isWithin = (command: string, group: string) => `${command} `.startsWith(`${group} `);
  const leaves = commands.filter((one) => !commands.some((other) => other.startsWith(`${one} `)));
  t.ok(leaves.length > 60, `${leaves.length} commands`);
  t.strictSame(
    leaves.filter((one) => !named.some((group) => isWithin(one, group))),
    [],
  );
  t.strictSame([...new Set(named).difference(new Set(commands))], [], 'and no others');
});

t.test('docs: verdicts.md has each reason for which skein why answers Unknown', async (t) => {
  const reasons = globSync('src/diagnostics/**/*.ts', { cwd: ROOT }).flatMap(
    (file) => read(file).match(/(?<=\bunknown\(\s*')\w+/g) ?? [],
  );
  const table = PAGE.slice(PAGE.indexOf('## Reasons for Unknown'));
  t.ok(reasons.length > 10, `${reasons.length} places`);
  t.strictSame(
    reasons.filter((reason) => !table.includes(`\`${reason}\``)),
    [],
  );
});
