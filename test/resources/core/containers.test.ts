import t from 'tap';
import { admit, MINIMAL_POD, withAt } from '../support.ts';

/**
 * Validation errors of a pod whose only container has `fields` besides name and image; `spec` goes
 * into the pod's own.
 */
function errorsOf(fields: object, spec: object = {}): readonly string[] {
  const containers = [{ name: 'web', image: 'nginx:1.27', ...fields }];
  return admit(withAt(MINIMAL_POD, 'spec', { containers, ...spec })).errors.map((error) =>
    error.replace('spec.containers[0].', ''),
  );
}

t.test('containers: a volume is a mount or a device, not both', async (t) => {
  const volumes = [
    { name: 'a', emptyDir: {} },
    { name: 'claim', persistentVolumeClaim: { claimName: 'a' } },
  ];
  const volumeDevices = [{ name: 'claim', devicePath: '/a' }];
  t.same(errorsOf({ volumeDevices }, { volumes }), []);
  t.same(
    errorsOf({ volumeDevices, volumeMounts: [{ name: 'claim', mountPath: '/a' }] }, { volumes }),
    [
      'volumeMounts[0].name: Invalid value: "claim": must not already exist in volumeDevices',
      'volumeMounts[0].mountPath: Invalid value: "/a": must not already exist as a path in volumeDevices',
      'volumeDevices[0].name: Invalid value: "claim": must not already exist in volumeMounts',
      'volumeDevices[0].devicePath: Invalid value: "/a": must not already exist as a path in volumeMounts',
    ],
  );
  t.same(errorsOf({ volumeDevices: [{ name: 'a', devicePath: '/a/../b' }] }, { volumes }), [
    'volumeDevices[0].name: Invalid value: "a": can only use volume source type of PersistentVolumeClaim or Ephemeral for block mode',
    'volumeDevices[0].devicePath: Invalid value: "/a/../b": can not contain backsteps (\'..\')',
  ]);
});

t.test('containers: recursiveReadOnly needs a read-only mount', async (t) => {
  const volumes = [{ name: 'a', emptyDir: {} }];
  const mount = { name: 'a', mountPath: '/a', recursiveReadOnly: 'Enabled' };
  t.same(errorsOf({ volumeMounts: [{ ...mount, readOnly: true }] }, { volumes }), []);
  t.same(
    errorsOf({ volumeMounts: [{ ...mount, mountPropagation: 'HostToContainer' }] }, { volumes }),
    [
      'volumeMounts.recursiveReadOnly: Forbidden: may only be specified when readOnly is true',
      'volumeMounts.recursiveReadOnly: Forbidden: may only be specified when mountPropagation is None or not specified',
    ],
  );
});

t.test('containers: mounts of invalid volumes are reported', async (t) => {
  t.same(
    errorsOf(
      { volumeMounts: [{ name: 'a', mountPath: '/a' }] },
      { volumes: [{ name: 'a', hostPath: { path: '' } }] },
    ),
    ['spec.volumes[0].hostPath.path: Required value', 'volumeMounts[0].name: Not found: "a"'],
  );
});

t.test('containers: huge pages need whole pages, cpu or memory, and equal limits', async (t) => {
  const ask = (limits: object, requests: object = {}) =>
    errorsOf({ resources: { limits, requests } });
  t.same(ask({ 'hugepages-2Mi': '4Mi', memory: '1Gi' }), []);
  t.same(ask({ 'hugepages-2Mi': '4Mi' }), [
    'resources: Forbidden: HugePages require cpu or memory',
  ]);
  t.same(ask({ 'hugepages-2Mi': '4Mi', cpu: '1' }, { 'hugepages-2Mi': '3Mi' }), [
    'resources.requests: Invalid value: "3Mi": must be equal to hugepages-2Mi limit of 4Mi',
    'resources.requests[hugepages-2Mi]: Invalid value: "3Mi": 3Mi is not positive integer multiple of hugepages-2Mi',
  ]);
});

t.test('containers: resource claims must exist in the pod, and be unique', async (t) => {
  const resourceClaims = [{ name: 'a', resourceClaimName: 'x' }];
  const ask = (...claims: object[]) => errorsOf({ resources: { claims } }, { resourceClaims });
  t.same(ask({ name: 'a', request: 'x' }, { name: 'a', request: 'y' }), []);
  t.same(ask({ name: 'a', request: 'x' }, { name: 'a', request: 'x' }, { name: 'a' }), [
    'resources.claims[1]: Duplicate value: "a/x"',
    'resources.claims[2]: Duplicate value: "a"',
  ]);
  t.same(ask({ name: 'b' }), [
    'resources.claims[0]: Not found: "b": must be one of the names in pod.spec.resourceClaims: a',
  ]);
});

t.test('containers: divisors suit their resource', async (t) => {
  const ask = (resource: string, divisor: string) =>
    errorsOf({ env: [{ name: 'A', valueFrom: { resourceFieldRef: { resource, divisor } } }] });
  t.same(ask('limits.cpu', '1m'), []);
  t.same(ask('limits.memory', '1Mi'), []);
  t.same(ask('limits.cpu', '2'), [
    `env[0].valueFrom.resourceFieldRef.divisor: Invalid value: "limits.cpu": only divisor's values 1m and 1 are supported with the cpu resource`,
  ]);
  t.same(ask('limits.ephemeral-storage', '3'), [
    `env[0].valueFrom.resourceFieldRef.divisor: Invalid value: "limits.ephemeral-storage": only divisor's values 1, 1k, 1M, 1G, 1T, 1P, 1E, 1Ki, 1Mi, 1Gi, 1Ti, 1Pi, 1Ei are supported with the local ephemeral storage resource`,
  ]);
});

t.test('containers: procMount Unmasked needs a user namespace', async (t) => {
  const securityContext = { procMount: 'Unmasked' };
  t.same(errorsOf({ securityContext }, { hostUsers: false }), []);
  t.same(errorsOf({ securityContext }), [
    'securityContext.procMount: Invalid value: "Unmasked": `hostUsers` must be false to use `Unmasked`',
  ]);
});

t.test('containers: Windows user names may have a domain', async (t) => {
  const ask = (runAsUserName: string) =>
    errorsOf({ securityContext: { windowsOptions: { runAsUserName } } }).map((error) =>
      error.replace(/.*: runAsUserName/, ''),
    );
  t.same(ask('ContainerUser'), []);
  t.same(ask('DOM_AIN\\some one'), []);
  t.same(ask('a\\b\\c'), [' cannot contain more than one backslash']);
  t.same(ask('\\b'), ["'s Domain doesn't match the NetBios nor the DNS format"]);
  t.same(ask('a\\'), ["'s User cannot be empty"]);
  t.same(ask('...'), ["'s User cannot contain only periods or spaces"]);
  t.same(ask('a<b'), [`'s User cannot contain the following characters: "/\\:;|=,+*?<>@[]`]);
});

t.test('containers: error messages quote values unchanged', async (t) => {
  t.match(errorsOf({ name: '<a>' })[0], /^name: Invalid value: "<a>": /);
});

t.test('containers: ephemeral ones have no ports, probes or resources', async (t) => {
  const mount = { name: 'v', mountPath: '/v', subPath: 'a' };
  const debug = { name: 'debug', image: 'x:1', lifecycle: {}, volumeMounts: [mount] };
  const spec = { ephemeralContainers: [debug], volumes: [{ name: 'v', emptyDir: {} }] };
  t.same(errorsOf({}, spec), [
    'spec.ephemeralContainers[0].lifecycle: Forbidden: cannot be set for an Ephemeral Container',
    'spec.ephemeralContainers[0].volumeMounts[0].subPath: Forbidden: cannot be set for an Ephemeral Container',
    'spec.ephemeralContainers: Forbidden: cannot be set on create',
  ]);
});
