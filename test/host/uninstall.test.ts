/** `uninstall` with a fake service, and without a node: test/e2e/site.test.ts removes real ones. */

import { registerHooks } from 'node:module';
import t from 'tap';
import type { NodeConfig } from '../../src/settings/settings.ts';

const RUNNING_SERVICE = `
  export const serviceProcess = async () => 4242;
  export const disableService = async () => { throw new Error('disabled'); };
  export const nodeProcess = async () => {}, stopNodeProcess = nodeProcess, waitForExit = nodeProcess;`;

t.test('uninstall: a service with another data directory is not stopped unasked', async (t) => {
  const hooks = registerHooks({
    resolve: (specifier, context, next) =>
      specifier.endsWith('/node-process.ts') && context.parentURL?.endsWith('?fake')
        ? { url: `data:text/javascript,${encodeURIComponent(RUNNING_SERVICE)}`, shortCircuit: true }
        : next(specifier, context),
  });
  t.teardown(() => hooks.deregister());
  // The query gives this test a copy of the module, even if the process has loaded it before.
  const url = new URL('../../src/host/uninstall.ts?fake', import.meta.url).href;
  const { uninstall }: typeof import('../../src/host/uninstall.ts') = await import(url);
  const attempt = uninstall({ dataDir: '/nonexistent/skein' } as NodeConfig, {
    keepData: false,
    force: false,
    isDefaultNode: true,
    confirm: (consequences) => Promise.reject(new Error(consequences.join(' '))),
    report: () => {},
  });
  await t.rejects(attempt, /no node in .*skein.service is stopped/);
});
