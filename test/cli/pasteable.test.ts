import t, { type Test } from 'tap';
import { findCommand } from '../../src/cli/command-tree.ts';
import { splitLine } from '../../src/cli/completion/split-line.ts';
import { describeExplanation } from '../../src/cli/describe-why.ts';
import { setPasteable } from '../../src/cli/output.ts';
import { type Invocation, rewriteKubectl, rewriteSkein } from '../../src/cli/pasteable.ts';
import { createProgram } from '../../src/cli/program.ts';
import type { Explanation } from '../../src/contracts/diagnostics.ts';
import {
  type BundleOutline,
  describeBundle,
} from '../../src/features/fleet/cli/describe-status.ts';
import { readmissionFault } from '../../src/features/fleet/cluster/sites/hub/decide-readmission.ts';
import type { Site } from '../../src/features/fleet/kinds/site.ts';
import { FEATURES } from '../../src/features/index.ts';

/** What the user has typed, a message, and the printed message if that differs. */
type Case = readonly [typed: string, message: string, printed?: string];

async function check(t: Test, cases: readonly Case[], caller: Partial<Invocation> = {}) {
  for (const [typed, message, printed = message] of cases) {
    const program = await createProgram(FEATURES);
    const { command: running, rest } = findCommand(program, splitLine(typed, {}));
    running.parseOptions([...rest]);
    const invocation = {
      program,
      running,
      programName: 'skein',
      isUnderSudo: false,
      labDirectory: undefined,
      ...caller,
    };
    t.equal(
      rewriteSkein(rewriteKubectl(message, invocation), invocation),
      printed,
      `${typed}: ${message}`,
    );
  }
}

/** Prints messages as if the user had typed `--context a`. */
function giveContext(t: Test): void {
  setPasteable({
    skein: (text) => text,
    kubectl: (text) => text.replaceAll('kubectl', 'kubectl --context a'),
  });
  t.teardown(() => setPasteable(undefined));
}

t.test("pasteable: a command gets the checkout's path, and other uses of the word do not", (t) =>
  check(
    t,
    [
      ['why', 'see "skein why node/a"', 'see "/s/skein why node/a"'],
      ['why', 'skein up or skein join', '/s/skein up or /s/skein join'],
      ['why', 'X=$(skein sandbox wait)', 'X=$(/s/skein sandbox wait)'],
      ['why', 'skein on node1 ended; journalctl -u skein -n 50; /opt/skein status'],
      ['lab up', 'skein lab needs root'],
    ],
    { programName: '/s/skein' },
  ),
);

t.test('pasteable: under sudo a command gets sudo, once', (t) =>
  check(t, [['why', 'skein doctor, sudo skein up', 'sudo skein doctor, sudo skein up']], {
    isUnderSudo: true,
  }),
);

t.test("pasteable: a lab's commands repeat SKEIN_LAB_DIR after sudo", (t) =>
  check(
    t,
    [
      [
        'lab up',
        'skein lab down; skein doctor',
        "sudo SKEIN_LAB_DIR='/my labs' skein lab down; sudo skein doctor",
      ],
    ],
    { isUnderSudo: true, labDirectory: '/my labs' },
  ),
);

t.test('pasteable: the flags that select the cluster go to the commands that take them', (t) =>
  check(t, [
    [
      "why --data-dir '/my data'",
      'skein volume list shows it',
      "skein volume list --data-dir '/my data' shows it",
    ],
    ['why --data-dir /d', 'skein reset --yes --data-dir /d; skein verify /d'],
    [
      'why --context a',
      'skein why pod/b; skein doctor',
      'skein why --context a pod/b; skein doctor',
    ],
    [
      'why --context a',
      'Keep the copy on b:\n  skein volume choose v b',
      'Keep the copy on b:\n  skein volume choose --context a v b',
    ],
    ['why --context a', 'kubectl -n shop logs b', 'kubectl --context a -n shop logs b'],
    ['why --context a', 'kubectl failed: x; kubectl --context b get pods'],
    ['lab kill --name two', 'see: skein lab status', 'see: skein lab status --name two'],
    ['fleet token --name shop', 'skein fleet join <token>'],
    ['why --site s --context a', 'skein logs b', 'skein logs --context a --site s b'],
  ]),
);

t.test('pasteable: a command for another machine or cluster gets none of these flags', (t) =>
  check(t, [
    ['remove --data-dir /d', 'run there: skein reset --yes'],
    ['why --context a', 'Check on b that Skein runs:\n  skein status'],
    ['fleet status --context hub', 'run at the site: skein why pod/b'],
    ['why --site s --context hub', 'kubectl delete pod/b; skein volume list'],
    ['import --kubeconfig old', 'kubectl get pods; skein why'],
    ['witness list --data-dir /w', 'skein remove w'],
    ['status --data-dir /d', 'skein join --witness <token>'],
  ]),
);

t.test("pasteable: a user's text in the arguments of kubectl stays as it is", (t) =>
  check(t, [['why', `  kubectl patch cm/a -p '{"x":"a; skein status. Or skein up"}'`]], {
    programName: '/s/skein',
  }),
);

t.test('pasteable: with --site, the kubeconfig is that of the hub', (t) =>
  check(t, [
    [
      'why --site s --context a',
      'at the hub, see skein why site/s',
      'at the hub, see skein why --context a site/s',
    ],
    ['why --context a', 'at the hub, see skein why site/s'],
  ]),
);

t.test("pasteable: a webhook's or a policy's refusal stays as it is", (t) =>
  check(t, [
    ['why --context a', 'admission webhook "w" denied the request: no; try kubectl get pods'],
    ['why --context a', "policy 'p' with binding 'b' denied request: kubectl exec is forbidden"],
  ]),
);

t.test('pasteable: of an explanation, only the remedies are rewritten', async (t) => {
  giveContext(t);
  const explanation: Partial<Explanation> = {
    cause: 'The container ended: kubectl apply failed',
    evidence: [],
    remedies: [{ text: 'Read its log', command: 'kubectl logs b' }],
  };
  t.match(
    describeExplanation(explanation as Explanation),
    /kubectl apply.*kubectl --context a logs/s,
  );
});

t.test(
  "pasteable: of a Bundle's conditions, one that quotes a site keeps its kubectl",
  async (t) => {
    giveContext(t);
    const conditions = [
      {
        type: 'Healthy',
        status: 'False',
        reason: 'SitesFailed',
        message: 'At s: kubectl apply failed',
      },
      { type: 'RemovalHeld', status: 'True', reason: 'RemovalHeld', message: 'kubectl annotate x' },
    ].map((condition) => ({ ...condition, lastTransitionTime: '2026-01-01T00:00:00Z' }));
    const bundle = { metadata: { name: 'b' }, status: { conditions } } as BundleOutline;
    t.match(
      describeBundle(bundle, []),
      /At s: kubectl apply failed\n.*kubectl --context a annotate/,
    );
  },
);

t.test("pasteable: a restored hub's advice gets the flags at the hub, and not at the site", (t) => {
  const site = { metadata: { name: 's' }, status: { readmission: 'Pending' } } as Site;
  const atHub = String(readmissionFault(site)?.message);
  return check(t, [
    [
      'fleet status --context a',
      atHub,
      atHub.replace(/kubectl|skein fleet \w+/g, '$& --context a'),
    ],
    ['fleet status --context a', String(readmissionFault(site, 'site')?.message)],
  ]);
});
