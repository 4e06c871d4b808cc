/** The modules in the memory of every node. */

import { execFileSync } from 'node:child_process';
import t from 'tap';

const source = (path: string) => new URL(`../../src/${path}`, import.meta.url).href;

/** Returns the names of all modules and tables that a process has loaded for the role in `path`. */
function loadedBy(path: string): string[] {
  const script = `
    import { registerHooks, syncBuiltinESMExports } from 'node:module';
    const loaded = [];
    registerHooks({ resolve: (name, context, next) => (loaded.push(name), next(name, context)) });
    const fs = process.getBuiltinModule('node:fs');
    const { readFileSync } = fs;
    fs.readFileSync = (file, options) => (loaded.push(String(file)), readFileSync(file, options));
    syncBuiltinESMExports();
    await import('${source('cli/program.ts')}');
    await import('${source('node/node.ts')}');
    await import('${source(path)}');
    console.log(JSON.stringify([...new Set(loaded), ...process.moduleLoadList]));`;
  return JSON.parse(
    execFileSync(process.execPath, ['--input-type=module', '-e', script]).toString(),
  );
}

t.test(
  'memory: the main thread loads neither the mesh nor libraries that few clusters need',
  async (t) => {
    const loaded = loadedBy('node/replica.ts');
    t.ok(loaded.includes('msgpackr'), 'libraries are seen');
    t.strictSame(
      loaded.filter((name) => /undici|^(@connectrpc|@bufbuild|libp2p|parse5|re2js)/.test(name)),
      [],
    );
    t.notOk(
      loaded.some((name) => name.endsWith('messages.generated.json')),
      'nor protobuf',
    );
    const ofSettings =
      /\/access\/(files|jwt|webhooks)\/|\/access\/(admission-config|request-headers)/;
    t.strictSame(
      loaded.filter((name) => ofSettings.test(name)),
      [],
    );
  },
);

t.test("memory: containerd's adapter loads neither Connect nor Docker's client", async (t) => {
  const loaded = loadedBy('../agents/node/pods/runtime/containerd/containerd-runtime.ts');
  t.ok(loaded.includes('@bufbuild/protobuf'), 'libraries are seen');
  t.strictSame(
    loaded.filter((name) => /undici|^(@connectrpc|dockerode)/.test(name)),
    [],
  );
});

t.test('memory: a worker loads no library for certificates and tokens', async (t) => {
  const loaded = loadedBy('node/worker/worker.ts');
  t.ok(loaded.includes('libp2p'), 'libraries are seen');
  t.strictSame(
    loaded.filter((name) => /undici|^(@peculiar|jose)/.test(name)),
    [],
  );
});
