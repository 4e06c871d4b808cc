/**
 * The pods of a soak test, chosen at random from a seed. There is a kind of pod (a "shape") for
 * every resource that a pod can use on its node. Pure.
 */

import type { Random } from '../../../src/lib/random.ts';

export type SoakPod = {
  readonly shape: string;
  readonly manifest: { readonly metadata: { readonly name: string }; readonly spec: object };
  /** The state to wait for before the pod is deleted; `nothing`: it is deleted while it starts. */
  readonly until: 'ready' | 'over' | 'nothing';
  /** Delay between that state and the deletion. */
  readonly lingerMs: number;
  /** Grace period of the deletion. Default: the pod's own. */
  readonly graceSeconds?: number;
  /** Whether a client follows the log of container `main` until it ends. */
  readonly followed: boolean;
};

/** ConfigMap and Secret that pods refer to; the caller creates them. */
export const SOAK_CONFIG = 'soak';

type Shape = {
  readonly until: SoakPod['until'];
  readonly spec: object;
  readonly lingerMs?: number;
};

const IMAGE = { image: 'busybox:latest', imagePullPolicy: 'IfNotPresent' };
const container = (name: string, command: string, more: object = {}) => ({
  name,
  ...IMAGE,
  command: ['sh', '-c', command],
  ...more,
});
const SLEEP = 'echo here; exec sleep 100000';
const HOST_PORT_FIRST = 20_000;
const HOST_PORTS = 10_000;

/** The pod shapes by name. `index` tells pods apart that must not share a resource. */
const SHAPES: Readonly<Record<string, (index: number) => Shape>> = {
  plain: () => ({ until: 'ready', spec: { containers: [container('main', SLEEP)] } }),
  probed: (index) => ({
    until: 'ready',
    spec: {
      containers: [
        container('main', SLEEP, {
          // The runtime's own work for a probe counts against the container's limit.
          readinessProbe: { exec: { command: ['true'] }, periodSeconds: 1, timeoutSeconds: 10 },
          ports: [{ containerPort: 80, hostPort: HOST_PORT_FIRST + (index % HOST_PORTS) }],
          // Small resource requests: many of these pods run side by side.
          resources: {
            requests: { cpu: '10m', memory: '32Mi' },
            limits: { cpu: '1', memory: '32Mi' },
          },
        }),
      ],
    },
  }),
  volumes: () => ({
    until: 'ready',
    spec: {
      containers: [
        container('main', 'echo x > /disk/x; echo x > /memory/x; exec sleep 100000', {
          volumeMounts: ['disk', 'memory', 'config', 'secret'].map((name) => ({
            name,
            mountPath: `/${name}`,
          })),
        }),
      ],
      volumes: [
        { name: 'disk', emptyDir: {} },
        { name: 'memory', emptyDir: { medium: 'Memory' } },
        { name: 'config', configMap: { name: SOAK_CONFIG } },
        { name: 'secret', secret: { secretName: SOAK_CONFIG } },
      ],
    },
  }),
  many: () => ({
    until: 'ready',
    spec: {
      initContainers: [
        container('first', 'true'),
        container('beside', SLEEP, { restartPolicy: 'Always' }),
      ],
      containers: [container('main', SLEEP), container('other', SLEEP)],
    },
  }),
  succeeding: () => ({
    until: 'over',
    spec: { restartPolicy: 'Never', containers: [container('main', 'echo done')] },
  }),
  failing: () => ({
    until: 'over',
    spec: { restartPolicy: 'Never', containers: [container('main', 'exit 3')] },
  }),
  crashing: () => ({
    until: 'nothing',
    lingerMs: 4_000,
    spec: { containers: [container('main', 'exit 1')] },
  }),
  'without its configuration': () => ({
    until: 'nothing',
    lingerMs: 2_000,
    spec: {
      containers: [container('main', SLEEP)],
      volumes: [{ name: 'absent', configMap: { name: 'absent' } }],
    },
  }),
  'without its image': () => ({
    until: 'nothing',
    lingerMs: 2_000,
    spec: { containers: [container('main', SLEEP, { image: 'absent', imagePullPolicy: 'Never' })] },
  }),
};

export const SOAK_SHAPES: readonly string[] = Object.keys(SHAPES);

/**
 * Returns pod number `index`. The first pods take each shape once, and later pods get a random
 * shape.
 */
export function soakPod(index: number, random: Random): SoakPod {
  const shape = SOAK_SHAPES[index] ?? random.pick(SOAK_SHAPES);
  const make = SHAPES[shape];
  if (make === undefined) throw new Error(`no shape ${shape}`);
  const { until, spec, lingerMs = 0 } = make(index);
  // One in eight is deleted while it starts, where cleanup is most easily missed.
  const early = random.chance(1 / 8);
  const graceSeconds = random.pick([null, 0, 1]);
  return {
    shape,
    manifest: {
      metadata: { name: `soak-${index}` },
      spec: { terminationGracePeriodSeconds: 1, ...spec },
    },
    until: early ? 'nothing' : until,
    lingerMs: early ? random.int(0, 1_500) : random.int(0, 200) + lingerMs,
    ...(graceSeconds === null ? {} : { graceSeconds }),
    followed: !early && until === 'ready' && random.chance(1 / 4),
  };
}
