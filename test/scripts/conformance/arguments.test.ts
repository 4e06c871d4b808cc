import t from 'tap';
import { parseRequest } from '../../../scripts/lib/conformance/arguments.ts';
import { selectionFlags } from '../../../scripts/lib/conformance/selection.ts';

const VALID = ['/k/e2e.test', '--images', '/k/a.tar'];

t.test('conformance: the flags after -- belong to the suite', async (t) => {
  t.strictSame(parseRequest([...VALID, '--focus', 'a', '--only=further', '--', '--help', '-v=4']), {
    kind: 'run',
    programs: { suite: '/k/e2e.test', ginkgo: '/k/ginkgo', kubectl: '/k/kubectl' },
    images: ['/k/a.tar'],
    choice: { only: 'further', focus: ['a'], skip: [] },
    parallel: 8,
    lab: 'conformance',
    daemons: { runtimes: { all: 'docker' } },
    suiteFlags: ['--help', '-v=4'],
  });
});

t.test('conformance: the lab can run a containerd of the user', async (t) => {
  t.has(parseRequest([...VALID, '--runtime=containerd', '--containerd=/k/containerd']), {
    daemons: { runtimes: { all: 'containerd' }, containerds: { all: '/k/containerd' } },
  });
});

t.test('conformance: an invalid argument is refused by name', async (t) => {
  const cases: [string[], RegExp][] = [
    [[], /exactly one file/],
    [[...VALID, 'other'], /exactly one file/],
    [['/k/e2e.test'], /^--images: name an archive/],
    [[...VALID, '--only', 'all'], /^--only: must be conformance or further, got "all"/],
    [[...VALID, '--parallel', '0'], /^--parallel: must be from 1 to 64/],
    [[...VALID, '--parallel', '1.5'], /^--parallel/],
    [[...VALID, '--runtime', 'crun'], /^--runtime: must be docker or containerd/],
    [[...VALID, '--fokus', 'a'], /--fokus/],
  ];
  for (const [args, message] of cases) t.throws(() => parseRequest(args), message, args.join(' '));
});

t.test('conformance: no choice of the user brings back a spec that dials outside', async (t) => {
  const flags = selectionFlags({ only: undefined, focus: ['.'], skip: ['mine'] });
  const skips = flags.filter((flag) => flag.startsWith('--skip=')).map((flag) => flag.slice(7));
  const isLeftOut = (name: string) => skips.some((pattern) => new RegExp(pattern).test(name));
  t.ok(isLeftOut('[sig-windows] a spec'));
  t.ok(isLeftOut('[sig-network] DNS a spec [Provider:GCE]'));
  t.ok(isLeftOut('[sig-storage] a spec [Driver: azure-disk]'));
  t.ok(isLeftOut('[sig-apps] mine'));
  t.notOk(isLeftOut('[sig-storage] a spec [Driver: hostPath]'));
});
