import { execFileSync } from 'node:child_process';
import t from 'tap';

const LOGGER = new URL('../../src/lib/logger.ts', import.meta.url).href;

/** The lines that `calls` write to the logger `log` of the node n1, with `T` for each time. */
function linesOf(calls: string): string[] {
  const script = `import { createLogger } from '${LOGGER}';
    const log = createLogger('info', { node: 'n1' }, { sync: true }); ${calls}`;
  const command = ['-c', '"$0" --input-type=module -e "$1" 2>&1', process.execPath, script];
  const output = execFileSync('sh', command, { encoding: 'utf8' });
  return output
    .replaceAll(/"\d{4}-[^"]+Z"/g, 'T')
    .trimEnd()
    .split('\n');
}

t.test('logger: no line repeats a key, and no fact is lost', async (t) => {
  const lines = linesOf(`
    log.info({ level: 5, time: 6, msg: 7 }, 'own keys');
    log.child({ term: 2 }).warn({ node: 'n4', term: 3, pod: 'p' }, 'bound keys');
    log.error({ node: 'n1' }, 'same value');
    log.info({ node: 'n2', otherNode: 'n3' }, 'taken name');
    log.child({ agent: 'a', term: 2 }).child({ agent: 'b', msg: 1 }).info({}, 'bound twice');
    log.debug({ node: 'n2' }, 'below the level');
    log.info({ node: 'n2', token: 'x' }, 'secret');
  `);
  t.strictSame(lines, [
    '{"level":"info","time":T,"node":"n1","otherLevel":5,"otherTime":6,"otherMsg":7,"msg":"own keys"}',
    '{"level":"warn","time":T,"node":"n1","term":2,"otherNode":"n4","otherTerm":3,"pod":"p","msg":"bound keys"}',
    '{"level":"error","time":T,"node":"n1","msg":"same value"}',
    '{"level":"info","time":T,"node":"n1","otherOtherNode":"n2","otherNode":"n3","msg":"taken name"}',
    '{"level":"info","time":T,"node":"n1","agent":"b","term":2,"otherMsg":1,"msg":"bound twice"}',
    '{"level":"info","time":T,"node":"n1","otherNode":"n2","token":"[Redacted]","msg":"secret"}',
  ]);
});
