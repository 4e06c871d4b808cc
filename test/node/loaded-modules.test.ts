/** The modules in the memory of every node. */

import { execFileSync } from 'node:child_process';
import t from 'tap';

const source = (path: string) => new URL(`../../src/${path}`, import.meta.url).href;

t.test(
  'memory: the main thread loads neither the mesh nor libraries that few clusters need',
  async (t) => {
    const script = `
    import { registerHooks } from 'node:module';
    const loaded = [];
    registerHooks({ resolve: (name, context, next) => (loaded.push(name), next(name, context)) });
    await import('${source('cli/program.ts')}');
    await import('${source('node/node.ts')}');
    await import('${source('node/replica.ts')}');
    console.log(JSON.stringify([...new Set(loaded), ...process.moduleLoadList]));`;
    const output = execFileSync(process.execPath, ['--input-type=module', '-e', script]);
    const loaded: string[] = JSON.parse(output.toString());
    t.ok(loaded.includes('msgpackr'), 'libraries are seen');
    t.strictSame(
      loaded.filter((name) => /undici|^(@connectrpc|@bufbuild|libp2p|parse5|re2js)/.test(name)),
      [],
    );
  },
);
