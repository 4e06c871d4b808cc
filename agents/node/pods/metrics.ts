/** The pod agent's metrics, with the kubelet's names, labels and buckets. */

import type { Clock } from '../../../src/lib/clock.ts';
import {
  DEFAULT_BUCKETS,
  exponentialBuckets,
  type Instruments,
  type Metric,
  type Reading,
  type Series,
} from '../../../src/lib/instruments.ts';
import type { Pod, Volume } from '../../common/kinds.ts';
import type { ContainerRuntime, ControlGroups, PullOutcome } from './ports.ts';
import type { CheckResult, ContainerExit, ContainerRecord } from './state/containers.ts';
import type { PodRecord } from './state/record.ts';

export type ProbeRun = {
  readonly pod: Pod;
  readonly container: string;
  /** Liveness, Readiness or Startup. */
  readonly type: string;
  readonly result: CheckResult['kind'];
  readonly tookMs: number;
};

export type VolumeState = { readonly volume: Volume; readonly isMounted: boolean };

const counter = (name: string, help: string, ...labels: string[]): Metric => {
  return { name, type: 'counter', help, labels };
};
const histogram = (name: string, help: string, ...labels: string[]): Metric => {
  return { name, type: 'histogram', help, labels, buckets: DEFAULT_BUCKETS };
};

const OPERATION = 'operation_type';
const CALLS = counter('kubelet_runtime_operations_total', 'Calls of the runtime.', OPERATION);
const ERRORS = counter('kubelet_runtime_operations_errors_total', 'Failed calls.', OPERATION);
const CALL_DURATION: Metric = {
  ...histogram('kubelet_runtime_operations_duration_seconds', 'Time of a call.', OPERATION),
  buckets: exponentialBuckets(0.005, 2.5, 14),
};
const CGROUPS = histogram(
  'kubelet_cgroup_manager_duration_seconds',
  'Time of a change.',
  OPERATION,
);
const WORKER = histogram('kubelet_pod_worker_duration_seconds', 'Time of a pod sync.', OPERATION);
const POD_START: Metric = {
  ...histogram('kubelet_pod_start_duration_seconds', 'Time until all containers have started.'),
  buckets: [
    0.5, 1, 2, 3, 4, 5, 6, 8, 10, 20, 30, 45, 60, 120, 180, 240, 300, 360, 480, 600, 900, 1200,
    1800, 2700, 3600,
  ],
};
const RELIST = histogram('kubelet_pleg_relist_duration_seconds', 'Time of listing all containers.');
const RELIST_INTERVAL = histogram('kubelet_pleg_relist_interval_seconds', 'Time between lists.');
const EVICTIONS = counter('kubelet_evictions', 'Pods evicted by node pressure.', 'eviction_signal');
const TERMINATED = counter(
  'kubelet_terminated_containers_total',
  'Containers that have ended.',
  'container_type',
  'exit_code',
  'reason',
);
const CONTAINER_TYPES = {
  main: 'container',
  init: 'init_container',
  sidecar: 'init_container',
  ephemeral: 'ephemeral_container',
} as const;
const STORAGE: Metric = {
  ...histogram('storage_operation_duration_seconds', 'Time of setting up a volume.'),
  labels: ['migrated', 'operation_name', 'status', 'volume_plugin'],
  buckets: [0.1, 0.25, 0.5, 1, 2.5, 5, 10, 15, 25, 50, 120, 300, 600],
};
const VOLUMES: Metric = {
  name: 'volume_manager_total_volumes',
  type: 'gauge',
  help: 'Volumes of active pods, wanted and mounted.',
  labels: ['plugin_name', 'state'],
};
const PROBED = ['container', 'namespace', 'pod'];
const PROBES = counter(
  'prober_probe_total',
  'Probes.',
  ...PROBED,
  'pod_uid',
  'probe_type',
  'result',
);
const PROBE_DURATION = histogram(
  'prober_probe_duration_seconds',
  'Time of a successful probe.',
  ...PROBED,
  'probe_type',
);
const PROBE_RESULTS = { success: 'successful', failure: 'failed', error: 'unknown' } as const;

/** The CRI's name of each timed method. Only the start of a sandbox has a name of its own. */
const RUNTIME_OPERATIONS: Partial<Record<keyof ContainerRuntime, string>> = {
  info: 'status',
  list: 'list_containers',
  runSandbox: 'run_podsandbox',
  create: 'create_container',
  start: 'start_container',
  inspect: 'container_status',
  resize: 'update_container',
  stop: 'stop_container',
  kill: 'stop_container',
  remove: 'remove_container',
  image: 'image_status',
  images: 'list_images',
  pull: 'pull_image',
  execSync: 'exec_sync',
  exec: 'exec',
  attach: 'attach',
};

export class KubeletMetrics {
  readonly #page: Instruments;
  readonly #clock: Clock;
  #sinceRelist: (() => number) | undefined;

  constructor(page: Instruments, clock: Clock) {
    this.#page = page;
    this.#clock = clock;
    for (const metric of [POD_START, RELIST, RELIST_INTERVAL]) page.of(metric);
  }

  /** Returns `runtime` with its calls counted and timed. */
  runtime(runtime: ContainerRuntime): ContainerRuntime {
    return intercept(runtime, RUNTIME_OPERATIONS, (operation, call) => {
      const isGood = (result: unknown) =>
        operation !== 'pull_image' || (result as PullOutcome).kind === 'pulled';
      this.#time(call.then(isGood), (seconds, succeeded) => {
        this.#page.of(CALLS, operation).add();
        this.#page.of(ERRORS, operation).add(succeeded ? 0 : 1);
        this.#page.of(CALL_DURATION, operation).observe(seconds);
      });
    });
  }

  /** Returns `groups` with their changes timed. */
  groups(groups: ControlGroups): ControlGroups {
    return intercept(groups, { ensure: 'create', remove: 'destroy' }, (operation, call) =>
      this.#time(call, (seconds) => this.#page.of(CGROUPS, operation).observe(seconds)),
    );
  }

  /** Times the periodic list of all containers, and returns it. */
  relist<T>(list: Promise<T>): Promise<T> {
    if (this.#sinceRelist) this.#page.of(RELIST_INTERVAL).observe(this.#sinceRelist());
    this.#sinceRelist = this.#stopwatch();
    this.#time(list, (seconds) => this.#page.of(RELIST).observe(seconds));
    return list;
  }

  /** Times the setup of a volume, unless it is aborted or waits for an attachment. */
  mount(volume: Volume, outcome: Promise<{ readonly kind: string }>): void {
    const elapsed = this.#stopwatch();
    const record = ({ kind }: { readonly kind: string }) => {
      if (kind === 'pending') return;
      const status = kind === 'mounted' ? 'success' : 'fail-unknown';
      this.#page.of(STORAGE, 'false', 'volume_mount', status, pluginOf(volume)).observe(elapsed());
    };
    outcome.then(record, () => undefined);
  }

  /** Reports the volumes that `read` returns, until `signal` fires. */
  watchVolumes(read: () => readonly VolumeState[], signal: AbortSignal): void {
    const end = this.#page.collect(VOLUMES, () =>
      [...Map.groupBy(read(), ({ volume }) => pluginOf(volume))].flatMap(
        ([plugin, all]): Reading[] => [
          [all.filter(({ isMounted }) => isMounted).length, plugin, 'actual_state_of_world'],
          [all.length, plugin, 'desired_state_of_world'],
        ],
      ),
    );
    signal.addEventListener('abort', end);
  }

  onEvicted(evictionSignal: string): void {
    this.#page.of(EVICTIONS, evictionSignal).add();
  }

  /**
   * Returns a function that times each sync of a pod, and its start unless it was adopted. It also
   * counts the containers that end.
   */
  podWorker(initial: PodRecord): (sync: () => PodRecord) => void {
    const isNew = initial.sandbox.kind !== 'ready' && !initial.frozen && !hasStarted(initial);
    let sinceSeen = isNew ? this.#stopwatch() : undefined;
    const syncs = this.#page.of(WORKER, 'sync');
    let previous = initial;
    return (sync) => {
      const elapsed = this.#stopwatch();
      const record = sync();
      syncs.observe(elapsed());
      this.#countExits(previous, record);
      previous = record;
      if (sinceSeen === undefined || !hasStarted(record)) return;
      this.#page.of(POD_START).observe(sinceSeen());
      sinceSeen = undefined;
    };
  }

  /**
   * Returns a function that records a pod's probes. Their series are removed when `signal` fires.
   */
  prober(signal: AbortSignal): (run: ProbeRun) => void {
    const used = new Map<Series, Metric>();
    const use = (metric: Metric, ...values: string[]): Series => {
      const series = this.#page.of(metric, ...values);
      used.set(series, metric);
      return series;
    };
    signal.addEventListener('abort', () => {
      for (const [series, metric] of used) this.#page.remove(metric, series);
    });
    return ({ pod, container, type, result, tookMs }) => {
      const { namespace = '', name, uid = '' } = pod.metadata;
      use(PROBES, container, namespace, name, uid, type, PROBE_RESULTS[result]).add();
      if (result !== 'success') return;
      use(PROBE_DURATION, container, namespace, name, type).observe(tookMs / 1000);
    };
  }

  #countExits(before: PodRecord, after: PodRecord): void {
    for (const [name, container] of after.containers) {
      const exit = latestExit(container);
      const known = latestExit(before.containers.get(name));
      if (!exit?.containerId || exit.containerId === known?.containerId) continue;
      const type = CONTAINER_TYPES[container.role];
      this.#page.of(TERMINATED, type, String(exit.exitCode), exit.reason).add();
    }
  }

  /** Returns a function that gives the seconds elapsed since this call. */
  #stopwatch(): () => number {
    const startMs = this.#clock.monotonicMs();
    return () => (this.#clock.monotonicMs() - startMs) / 1000;
  }

  /**
   * Passes the duration of `work` to `record`. `work` has failed if it rejects or resolves with
   * false.
   */
  #time(work: Promise<unknown>, record: (seconds: number, succeeded: boolean) => void): void {
    const elapsed = this.#stopwatch();
    work.then(
      (result) => record(elapsed(), result !== false),
      () => record(elapsed(), false),
    );
  }
}

/** Returns `port`, with calls of the asynchronous methods in `operations` passed to `onCall`. */
function intercept<Port extends object>(
  port: Port,
  operations: Partial<Record<keyof Port, string>>,
  onCall: (operation: string, call: Promise<unknown>) => void,
): Port {
  return new Proxy(port, {
    get(_, key) {
      const member = port[key as keyof Port];
      const operation = operations[key as keyof Port];
      if (typeof member !== 'function') return member;
      return (...args: unknown[]) => {
        const result = member.apply(port, args);
        if (typeof operation === 'string') onCall(operation, result);
        return result;
      };
    },
  });
}

function hasStarted({ pod, containers }: PodRecord): boolean {
  return pod.spec.containers.every(({ name }) => {
    const phase = containers.get(name)?.phase;
    return phase?.kind === 'running' ? phase.postStart === undefined : phase?.kind === 'exited';
  });
}

/**
 * The `volume_plugin` label, such as `kubernetes.io/empty-dir`. A PersistentVolumeClaim is reported
 * as a claim, whatever the type of its PersistentVolume.
 */
function pluginOf(volume: Volume): string {
  const source = Object.keys(volume).find((field) => field !== 'name') ?? '';
  const name = source === 'configMap' ? source : source.replace(/[A-Z]+/g, '-$&');
  return `kubernetes.io/${name.toLowerCase()}`;
}

function latestExit(container: ContainerRecord | undefined): ContainerExit | undefined {
  return container?.phase.kind === 'exited' ? container.phase.exit : container?.last;
}
