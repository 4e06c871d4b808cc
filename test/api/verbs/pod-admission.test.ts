import t from 'tap';
import { failing, type Loose, pod, setUp } from './harness.ts';

t.test('pods: get service account, priority and default tolerations', async (t) => {
  const { create } = await setUp({ evictionTolerationSeconds: 20 });
  const { spec } = await create('pods', 'default', pod('a'));
  t.equal(spec.serviceAccountName, 'default');
  t.equal(spec.serviceAccount, 'default');
  t.equal(spec.priority, 0);
  t.equal(spec.preemptionPolicy, 'PreemptLowerPriority');
  const expected = ['not-ready', 'unreachable'].map((taint) => ({
    key: `node.kubernetes.io/${taint}`,
    operator: 'Exists',
    effect: 'NoExecute',
    tolerationSeconds: 20,
  }));
  t.strictSame(spec.tolerations, expected);
});

t.test('pods: their own tolerations are kept', async (t) => {
  const { create } = await setUp();
  const tolerations = [{ operator: 'Exists' }];
  const { spec } = await create('pods', 'default', pod('a', { spec: { tolerations } }));
  t.strictSame(spec.tolerations, tolerations);
});

t.test('pods: a system class sets its priority, an unknown one is Forbidden', async (t) => {
  const { create } = await setUp();
  const critical = pod('a', { spec: { priorityClassName: 'system-node-critical' } });
  t.equal((await create('pods', 'default', critical)).spec.priority, 2_000_001_000);
  const unknown = pod('b', { spec: { priorityClassName: 'gold' } });
  t.match(await failing(create('pods', 'default', unknown)), {
    code: 403,
    message: 'pods "b" is forbidden: no PriorityClass with name gold was found',
  });
});

t.test('pods: admission waits briefly for a missing service account', async (t) => {
  const { create } = await setUp();
  await create('namespaces', undefined, { metadata: { name: 'fresh' } });
  const made = create('pods', 'fresh', pod('a'));
  await create('serviceaccounts', 'fresh', { metadata: { name: 'default' } });
  t.equal((await made).spec.serviceAccountName, 'default');
});

t.test('pods: a missing service account is Forbidden', async (t) => {
  const { create, clock } = await setUp();
  const made = create('pods', 'default', pod('a', { spec: { serviceAccountName: 'nobody' } }));
  const outcome = failing(made);
  // The wait starts after the body was read; let it, then let its time pass.
  for (let turn = 0; turn < 20 && clock.msToNext() === undefined; turn++) await Promise.resolve();
  clock.advance(1_000);
  t.match(await outcome, {
    code: 403,
    message:
      'pods "a" is forbidden: error looking up service account default/nobody: serviceaccount "nobody" not found',
  });
});

t.test('pods: the token volume is mounted in every container, unless disabled', async (t) => {
  const { create } = await setUp({ mountServiceAccountTokens: true });
  const { spec } = await create('pods', 'default', pod('a'));
  const [volume] = spec.volumes;
  t.match(volume.name, /^kube-api-access-/);
  t.strictSame(spec.containers[0].volumeMounts, [
    {
      name: volume.name,
      readOnly: true,
      mountPath: '/var/run/secrets/kubernetes.io/serviceaccount',
    },
  ]);
  const without = pod('b', { spec: { automountServiceAccountToken: false } });
  t.notOk((await create('pods', 'default', without)).spec.volumes);
});

t.test('pods: enforce-mountable-secrets restricts secrets to those of the account', async (t) => {
  const { create, update } = await setUp();
  const account = (name: string, enforce: string) =>
    create('serviceaccounts', 'default', {
      metadata: { name, annotations: { 'kubernetes.io/enforce-mountable-secrets': enforce } },
      secrets: [{ name: 'mine' }],
      imagePullSecrets: [{ name: 'pull' }],
    });
  await account('strict', 'true');
  await account('lax', 'false');
  let made = 0;
  const using = (spec: object, container: object = {}, serviceAccountName = 'strict') =>
    create(
      'pods',
      'default',
      pod(`a${++made}`, {
        spec: {
          serviceAccountName,
          containers: [{ name: 'main', image: 'i', ...container }],
          ...spec,
        },
      }),
    );
  const secretVolume = (secretName: string) => ({
    volumes: [{ name: 'v', secret: { secretName } }],
  });
  const variable = (name: string) => ({
    env: [{ name: 'E', valueFrom: { secretKeyRef: { name, key: 'k' } } }],
  });
  await using(secretVolume('mine'), variable('mine'));
  await using(secretVolume('other'), variable('other'), 'lax');
  const because = 'is not allowed because service account strict does not reference that';
  const cases: [Promise<unknown>, string][] = [
    [using(secretVolume('other')), `volume with secret.secretName="other" ${because} secret`],
    [
      using({ volumes: [{ name: 'v', projected: { sources: [{ secret: { name: 'other' } }] } }] }),
      `volume with secret.secretName="other" ${because} secret`,
    ],
    [
      using({}, variable('other')),
      `container main with envVar E referencing secret.secretName="other" ${because} secret`,
    ],
    [
      using({}, { envFrom: [{ secretRef: { name: 'other' } }] }),
      `container main with envFrom referencing secret.secretName="other" ${because} secret`,
    ],
    [
      using({ imagePullSecrets: [{ name: 'other' }] }),
      `imagePullSecrets[0].name="other" ${because} imagePullSecret`,
    ],
  ];
  for (const [attempt, why] of cases) {
    const { code, message = '' } = await failing(attempt);
    t.equal(code, 403);
    t.equal(message.slice(message.indexOf(': ') + 2), why);
  }
  const running = await using({});
  const debug = { name: 'debug', image: 'i', ...variable('other') };
  const body = { ...running, spec: { ...running.spec, ephemeralContainers: [debug] } };
  t.match(await failing(update('pods', body, 'ephemeralcontainers')), {
    code: 403,
    message: /ephemeral container debug with envVar E/,
  });
});

t.test('pods: an AppArmor annotation becomes the field at creation', async (t) => {
  const { create, update } = await setUp();
  const key = 'container.apparmor.security.beta.kubernetes.io/main';
  const made = async (name: string, profile: string, spec: object = {}) => {
    const of = pod(name, { metadata: { annotations: { [key]: profile } }, spec });
    return create('pods', 'default', of);
  };
  const profileIn = ({ spec }: Loose) => spec.containers[0].securityContext?.appArmorProfile;
  t.same(profileIn(await made('a', 'unconfined')), { type: 'Unconfined' });
  t.same(profileIn(await made('b', 'localhost/mine')), {
    type: 'Localhost',
    localhostProfile: 'mine',
  });
  await t.rejects(made('c', 'nonsense'), /invalid AppArmor profile name: "nonsense"/);
  const confined = await create('pods', 'default', pod('d'));
  confined.metadata.annotations = { [key]: 'unconfined' };
  await t.rejects(update('pods', confined), /may not add AppArmor annotations/);
});

t.test('pods: validation of overhead precedes admission of it', async (t) => {
  const { create } = await setUp();
  const withOverhead = (overhead: object) =>
    failing(create('pods', 'default', pod('a', { spec: { overhead } })));
  t.match(await withOverhead({ cpu: '-1' }), { code: 422 });
  t.match(await withOverhead({ cpu: '1' }), {
    code: 403,
    message: /Pod Overhead set without corresponding RuntimeClass defined Overhead/,
  });
});

t.test('pods: only the priority class sets preemptionPolicy', async (t) => {
  const { create } = await setUp();
  const { message } = await failing(
    create('pods', 'default', pod('a', { spec: { preemptionPolicy: 'Never' } })),
  );
  t.match(message, 'the string value of PreemptionPolicy (Never) must not be provided in pod spec');
});

t.test('pods: a negative grace period becomes one second', async (t) => {
  const { create, update } = await setUp();
  const made = await create(
    'pods',
    'default',
    pod('a', { spec: { terminationGracePeriodSeconds: -5 } }),
  );
  t.equal(made.spec.terminationGracePeriodSeconds, 1);
  made.spec.terminationGracePeriodSeconds = -5;
  t.equal((await update('pods', made)).spec.terminationGracePeriodSeconds, 1, 'also in an update');
});
