/** `skein what-if` against a control socket with the node's real routes and answers. */

import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import t from 'tap';
import { addWhatIfCommand } from '../../../src/cli/what-if-command.ts';
import { controlSocketPath } from '../../../src/control/client.ts';
import { serveControl } from '../../../src/control/server.ts';
import { controlRoutes } from '../../../src/diagnostics/routes/control-routes.ts';
import { silentLogger } from '../../../src/lib/logger.ts';
import { node } from '../../agents/cluster/support.ts';
import { deployment, FakeMember } from '../overview/support.ts';
import { Scene } from '../why/situations/harness.ts';

t.test(
  'skein what-if: prints causes and remedies, and exits with 1 for a long outage',
  async (t) => {
    const scene = await Scene.start(t, { nodes: ['a'] });
    await scene.client.create('Deployment', deployment('web', 'web:1'));
    await scene.settle(() => scene.cluster.list('Deployment')[0]?.status?.readyReplicas === 2);
    await scene.nodes.register(node('b'));
    await scene.cluster.pass(50);
    const member = new FakeMember();
    const answers = member.answers(scene.client, { revision: () => 1 });
    const dataDir = await mkdtemp(join(tmpdir(), 'what-if-'));
    const routes = controlRoutes(async () => answers);
    const server = await serveControl(controlSocketPath(dataDir), routes, silentLogger);
    t.teardown(async () => {
      await server.close();
      await rm(dataDir, { recursive: true });
    });
    async function whatIf(...words: string[]) {
      const program = new Command();
      addWhatIfCommand(program);
      const { write } = process.stdout;
      let text = '';
      process.stdout.write = (chunk) => {
        text += chunk;
        return true;
      };
      try {
        await program.parseAsync(['what-if', ...words, '--data-dir', dataDir], { from: 'user' });
        return { lines: text.trimEnd().split('\n'), code: process.exitCode ?? 0 };
      } finally {
        process.stdout.write = write;
        process.exitCode = 0;
      }
    }

    t.strictSame(await whatIf(), {
      lines: [
        'ok: If a dies, 1 workload stops',
        '  Deployment default/web: about 5 s',
        '    A stand-in starts on b.',
        '    To have no outage, run its pods on two nodes',
        '',
        'ok: If b dies, no workload stops',
      ],
      code: 0,
    });
    await t.rejects(whatIf('x'), { message: 'there is no machine "x"; the cluster has a, b' });

    member.nodesWithImages = ['a'];
    t.strictSame(await whatIf('a'), {
      lines: [
        'warning: If a dies, 1 workload stops',
        '  Deployment default/web: unknown',
        '    A stand-in starts on b. That node has to fetch web:1 first, which may be slow or fail.',
        '    A new workload gets a spare copy within a minute. If none comes, save the image on a, and load it on a replica for all nodes:',
        '      docker save web:1 | skein image load --all-nodes -',
        '    To have no outage, run its pods on two nodes',
      ],
      code: 1,
    });

    member.lost = ['c'];
    t.strictSame(await whatIf('b'), {
      lines: [
        'error: If b dies, the quorum is lost and no workload stops',
        '  Only 1 of 3 voters would be left, because c is away or faulty already',
        '    Bring the voters back; see what is wrong:',
        '      skein why',
      ],
      code: 1,
    });
    const { lines, code } = await whatIf('a', '-o', 'json');
    t.equal(code, 1);
    t.has(JSON.parse(lines.join('')), {
      risk: 'error',
      machines: [
        {
          machine: 'a',
          quorumLoss: { reason: 'VotersAway' },
          outages: [{ workload: { name: 'web' }, reason: 'NoQuorum', downSeconds: null }],
        },
      ],
    });
  },
);
