/** Writes docs/console.png: the overview of a running lab, with one Deployment that cannot start. */

import { join } from 'node:path';
import { LabCluster, labStatus } from '../../src/lab/index.ts';
import { runCommand } from '../../src/lib/linux/command.ts';
import { launchChromium } from '../../test/console/support/browser.ts';

const PICTURE = join(import.meta.dirname, '../../docs/console.png');
const SKEIN = join(import.meta.dirname, '../skein');
const MISSING_IMAGE = 'skein-demo:2';
const BROKEN = `
apiVersion: apps/v1
kind: Deployment
metadata: { name: checkout }
spec:
  selector: { matchLabels: { app: checkout } }
  template:
    metadata: { labels: { app: checkout } }
    spec: { containers: [{ name: web, image: '${MISSING_IMAGE}', imagePullPolicy: Never }] }`;
const VIEWPORT = { width: 1280, height: 790 };

const [name = 'lab'] = process.argv.slice(2);
const lab = await LabCluster.open(name);
const { kubeconfig } = await labStatus(name);
const kubectl = (verb: 'apply' | 'delete') =>
  runCommand('kubectl', ['--kubeconfig', kubeconfig, verb, '-f', '-'], { input: BROKEN });

await kubectl('apply');
const browser = await launchChromium();
try {
  const page = await browser.newPage({ ignoreHTTPSErrors: true, viewport: VIEWPORT });
  await page.goto((await lab.onHost('node1', [SKEIN, 'ui', '--no-open'])).trim());
  const problems = page.getByRole('region', { name: 'Problems' });
  await problems.getByText(MISSING_IMAGE).first().waitFor({ timeout: 120_000 });
  await problems.locator('summary', { hasText: MISSING_IMAGE }).click();
  await page.mouse.move(0, 0);
  await page.screenshot({ path: PICTURE });
  console.log(PICTURE);
} finally {
  await browser.close();
  await kubectl('delete');
}
