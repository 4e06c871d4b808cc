/** `skein why` against a control socket with prepared answers. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import t from 'tap';
import { addWhyCommands } from '../../../src/cli/why-commands.ts';
import type { Explanation } from '../../../src/contracts/diagnostics.ts';
import { controlSocketPath } from '../../../src/control/client.ts';
import { serveControl } from '../../../src/control/server.ts';
import { silentLogger } from '../../../src/lib/logger.ts';

const subject = { apiVersion: 'v1', kind: 'Pod', namespace: 'shop', name: 'web' };
const BROKEN: Explanation = {
  subject,
  severity: 'error',
  reason: 'Crashing',
  cause: 'It says \u001b[2Jhello\u009b',
  evidence: [{ text: 'exit code\t1', time: '2020-01-01T00:00:00.123Z' }],
  remedies: [{ text: 'Read its log', command: 'kubectl logs web' }],
};

t.test(
  'skein why: prints cause, evidence and remedy, and exits with 1 for a problem',
  async (t) => {
    const dataDir = await mkdtemp(join(tmpdir(), 'why-'));
    const asked: unknown[] = [];
    const recording = (answer: object) => (body: object) => {
      asked.push(body);
      return answer;
    };
    const leader = {
      severity: 'ok',
      reason: 'Stable',
      cause: 'a leads',
      evidence: [],
      remedies: [],
    };
    let overview: object = {
      problems: [{ ...BROKEN, affected: [subject], affectedCount: 3 }],
      problemCount: 2,
    };
    const routes = {
      'POST /why/object': recording(BROKEN),
      'POST /why/connection': recording({ allowed: true, reason: 'no policy' }),
      'GET /why/leader': () => leader,
      'GET /overview': () => overview,
    };
    const server = await serveControl(controlSocketPath(dataDir), routes, silentLogger);
    t.teardown(async () => {
      await server.close();
      await rm(dataDir, { recursive: true });
    });
    async function why(...words: string[]) {
      const program = new Command().enablePositionalOptions();
      addWhyCommands(program);
      const { write } = process.stdout;
      let text = '';
      process.stdout.write = (chunk) => {
        text += chunk;
        return true;
      };
      try {
        await program.parseAsync(['why', ...words, '--data-dir', dataDir], { from: 'user' });
        return { lines: text.trimEnd().split('\n'), code: process.exitCode ?? 0 };
      } finally {
        process.stdout.write = write;
        process.exitCode = 0;
      }
    }

    const cause = 'It says \\u001b[2Jhello\\u009b';
    const remedy = ['  Read its log:', '    kubectl logs web'];
    t.strictSame(await why('pod', 'web', '-n', 'shop'), {
      lines: [
        cause,
        '',
        'Evidence:',
        '  2020-01-01T00:00:00Z  exit code\t1',
        '',
        'Remedy:',
        ...remedy,
      ],
      code: 1,
    });
    const [json = ''] = (await why('po/web', '-o', 'json')).lines;
    t.strictSame(JSON.parse(json), BROKEN);
    t.notMatch(json, /\p{Cc}/u);
    t.strictSame(await why('leader'), { lines: ['a leads'], code: 0 });
    t.strictSame(await why(), {
      lines: [`error: ${cause}`, '  Affects Pod shop/web and 2 more', ...remedy, '', 'and 1 more'],
      code: 1,
    });
    t.strictSame(await why('connection', 'web', 'db:5432', '-n', 'shop'), {
      lines: ['allowed: no policy'],
      code: 0,
    });
    t.strictSame(asked, [
      { kind: 'pod', name: 'web', namespace: 'shop' },
      { kind: 'po', name: 'web', namespace: 'default' },
      { from: 'shop/web', to: 'db:5432' },
    ]);
    leader.severity = 'unknown';
    t.strictSame(await why('leader'), { lines: ['Unknown: a leads'], code: 1 });
    leader.reason = 'NotProbed';
    t.strictSame(await why('leader'), { lines: ['Unknown: a leads'], code: 0 });
    const settingAdvice = { cause: 'A setting is old', remedies: [{ text: 'Change it' }] };
    overview = { problems: [], problemCount: 0, settingAdvice };
    t.match(await why(), {
      lines: [/^No problems/, '', /^Advice: A setting/, /Change it/],
      code: 0,
    });
    const unobserved = { count: 2, missedCount: 0, objects: [BROKEN] };
    overview = { problems: [], problemCount: 0, unobserved };
    t.strictSame(await why(), {
      lines: [
        'No problems found, but 2 objects could not be observed:',
        `  ${cause}`,
        '  and 1 more',
      ],
      code: 0,
    });
    unobserved.missedCount = 1;
    t.match(await why(), { lines: [/^Unknown: no fault is known, but 2 objects/], code: 1 });
    t.strictSame(JSON.parse((await why('-o', 'json')).lines.join('')), overview);
    for (const words of [['pod'], ['pod/a', 'b']])
      await t.rejects(why(...words), /expected <kind> <name>/);
  },
);
