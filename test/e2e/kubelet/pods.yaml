# Pods that end in every way a kubelet knows. Images and names are added (outcome.ts).
# Exec probes have 30 s. While fifty pods start, time-outs could use up a pod's 25 events, and its next
# one would come after five minutes.
done:
  {
    restartPolicy: Never,
    containers: [{ name: a, command: [sh, -c, "echo done > /dev/termination-log"] }],
  }
fails:
  {
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sh, -c, "echo bad; exit 3"],
          terminationMessagePolicy: FallbackToLogsOnError,
        },
      ],
  }
on-failure: { restartPolicy: OnFailure, containers: [{ name: a, command: [sh, -c, "exit 4"] }] }
always-exits: { containers: [{ name: a, command: [sh, -c, "exit 0"] }] }
one-of-two:
  {
    restartPolicy: Never,
    containers:
      [{ name: a, command: [sh, -c, "exit 0"] }, { name: b, command: [sh, -c, "sleep 3; exit 1"] }],
  }
killed:
  { restartPolicy: Never, containers: [{ name: a, command: [sh, -c, "kill -9 $$; sleep 9"] }] }
no-command: { restartPolicy: Never, containers: [{ name: a, command: [/no/such/thing] }] }
no-command-again: { containers: [{ name: a, command: [/no/such/thing] }] }
not-a-program: { restartPolicy: Never, containers: [{ name: a, command: [/etc/passwd] }] }
no-directory:
  { restartPolicy: Never, containers: [{ name: a, workingDir: /a/b/c, command: [pwd] }] }
init-order:
  {
    restartPolicy: Never,
    initContainers: [{ name: i, command: [sh, -c, "sleep 1"] }, { name: j, command: ["true"] }],
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
init-fails:
  {
    restartPolicy: Never,
    initContainers: [{ name: i, command: ["false"] }, { name: j, command: ["true"] }],
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
init-fails-again:
  {
    initContainers: [{ name: i, command: ["false"] }],
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
init-runs:
  {
    initContainers: [{ name: i, command: [sleep, "1000"] }, { name: j, command: ["true"] }],
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
sidecar:
  {
    restartPolicy: Never,
    initContainers:
      [
        {
          name: s,
          restartPolicy: Always,
          command: [sh, -c, 'trap "exit 0" TERM; while :; do sleep 1; done'],
        },
      ],
    containers: [{ name: a, command: [sh, -c, "sleep 2"] }],
  }
sidecar-not-started:
  {
    restartPolicy: Never,
    initContainers:
      [
        {
          name: s,
          restartPolicy: Always,
          command: [sleep, "1000"],
          startupProbe:
            {
              exec: { command: ["false"] },
              periodSeconds: 5,
              timeoutSeconds: 30,
              failureThreshold: 1000,
            },
        },
      ],
    containers: [{ name: a, command: [sh, -c, "sleep 2"] }],
  }
no-image:
  {
    containers:
      [{ name: a, image: "nothing-here:1", imagePullPolicy: Never, command: [sleep, "1000"] }],
  }
bad-image: { containers: [{ name: a, image: "Bad Name:x", command: [sleep, "1000"] }] }
no-config-map:
  { containers: [{ name: a, command: [env], envFrom: [{ configMapRef: { name: nothing } }] }] }
no-secret-key:
  {
    containers:
      [
        {
          name: a,
          command: [env],
          env: [{ name: A, valueFrom: { secretKeyRef: { name: nothing, key: a } } }],
        },
      ],
  }
optional-config-map:
  {
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sh, -c, "env | sort"],
          envFrom: [{ configMapRef: { name: nothing, optional: true } }],
        },
      ],
  }
no-secret-volume:
  {
    containers: [{ name: a, command: [env], volumeMounts: [{ name: v, mountPath: /v }] }],
    volumes: [{ name: v, secret: { secretName: nothing } }],
  }
no-claim:
  {
    containers: [{ name: a, command: [env], volumeMounts: [{ name: v, mountPath: /v }] }],
    volumes: [{ name: v, persistentVolumeClaim: { claimName: nothing } }],
  }
host-path-missing:
  {
    containers: [{ name: a, command: [env], volumeMounts: [{ name: v, mountPath: /v }] }],
    volumes: [{ name: v, hostPath: { path: /no/such/path, type: Directory } }],
  }
root-refused:
  { containers: [{ name: a, command: [sleep, "1000"], securityContext: { runAsNonRoot: true } }] }
user-names:
  {
    restartPolicy: Never,
    securityContext:
      { runAsUser: 1000, runAsGroup: 2000, fsGroup: 3000, supplementalGroups: [4000] },
    containers:
      [
        {
          name: a,
          command: [sh, -c, "id; ls -ldn /v; touch /v/a; ls -ln /v"],
          volumeMounts: [{ name: v, mountPath: /v }],
        },
      ],
    volumes: [{ name: v, emptyDir: {} }],
  }
not-ready:
  {
    containers:
      [
        {
          name: a,
          command: [sleep, "1000"],
          readinessProbe: { exec: { command: ["false"] }, periodSeconds: 1, timeoutSeconds: 30 },
        },
      ],
  }
gated:
  {
    readinessGates: [{ conditionType: example.com/a }],
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
dies-of-liveness:
  {
    terminationGracePeriodSeconds: 1,
    containers:
      [
        {
          name: a,
          command: [sleep, "1000"],
          livenessProbe:
            {
              exec: { command: [sh, -c, "echo sick; exit 1"] },
              periodSeconds: 1,
              timeoutSeconds: 30,
              failureThreshold: 2,
            },
        },
      ],
  }
liveness-http:
  {
    terminationGracePeriodSeconds: 1,
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sleep, "1000"],
          livenessProbe: { httpGet: { path: /, port: 81 }, periodSeconds: 1, failureThreshold: 2 },
        },
      ],
  }
startup-fails:
  {
    terminationGracePeriodSeconds: 1,
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sleep, "1000"],
          startupProbe: { tcpSocket: { port: 81 }, periodSeconds: 1, failureThreshold: 2 },
        },
      ],
  }
post-start-fails:
  {
    terminationGracePeriodSeconds: 1,
    containers:
      [
        {
          name: a,
          command: [sleep, "1000"],
          lifecycle: { postStart: { exec: { command: [sh, -c, "echo no; exit 2"] } } },
        },
      ],
  }
deadline:
  {
    activeDeadlineSeconds: 40,
    terminationGracePeriodSeconds: 1,
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
# With cgroup v1, Docker can miss an OOM kill right after the start or right before the exit.
too-much-memory:
  {
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sh, -c, "sleep 5; head -c 100m /dev/zero | tail; code=$?; sleep 3; exit $code"],
          resources: { limits: { memory: 16Mi } },
        },
      ],
  }
classes:
  {
    containers:
      [
        {
          name: a,
          command: [sleep, "1000"],
          resources: { requests: { cpu: 10m }, limits: { cpu: 100m, memory: 32Mi } },
        },
      ],
  }
downward:
  restartPolicy: Never
  containers:
    - name: a
      command: [sh, -c, "env | grep ^X | sort; cat /v/labels /v/cpu"]
      resources: { limits: { cpu: 1500m, memory: 32Mi }, requests: { cpu: 10m, memory: 16Mi } }
      env:
        - { name: XNAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
        - { name: XSPACE, valueFrom: { fieldRef: { fieldPath: metadata.namespace } } }
        - { name: XACCOUNT, valueFrom: { fieldRef: { fieldPath: spec.serviceAccountName } } }
        - { name: XCPU, valueFrom: { resourceFieldRef: { resource: limits.cpu } } }
        - { name: XCPUM, valueFrom: { resourceFieldRef: { resource: limits.cpu, divisor: 1m } } }
        - { name: XMEM, valueFrom: { resourceFieldRef: { resource: requests.memory } } }
        - { name: XREF, value: "$(XNAME)-$(NOPE)-$$(XNAME)" }
      volumeMounts: [{ name: v, mountPath: /v }]
  volumes:
    [
      {
        name: v,
        downwardAPI:
          {
            items:
              [
                { path: labels, fieldRef: { fieldPath: metadata.labels } },
                { path: annotations, fieldRef: { fieldPath: metadata.annotations } },
                {
                  path: cpu,
                  resourceFieldRef: { containerName: a, resource: requests.cpu, divisor: 1m },
                },
              ],
          },
      },
    ]
names:
  {
    restartPolicy: Never,
    hostname: h,
    subdomain: s,
    hostAliases: [{ ip: 1.2.3.4, hostnames: [x, y] }],
    dnsPolicy: None,
    dnsConfig: { nameservers: [9.9.9.9], searches: [a.b], options: [{ name: ndots, value: "3" }] },
    containers:
      [
        {
          name: a,
          command: [sh, -c, 'hostname; grep -v "^10\." /etc/hosts; sort /etc/resolv.conf'],
        },
      ],
  }
unsafe-sysctl:
  {
    restartPolicy: Never,
    securityContext: { sysctls: [{ name: kernel.msgmax, value: "9000" }] },
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
nowhere: { nodeSelector: { no: where }, containers: [{ name: a, command: [sleep, "1000"] }] }
too-big:
  { containers: [{ name: a, command: [sleep, "1000"], resources: { requests: { cpu: 1000 } } }] }
gated-scheduling:
  {
    schedulingGates: [{ name: example.com/a }],
    containers: [{ name: a, command: [sleep, "1000"] }],
  }
sub-path:
  {
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sh, -c, 'ls -A /v; mount | grep -c " /v "'],
          env: [{ name: P, value: p }],
          volumeMounts: [{ name: v, mountPath: /v, subPathExpr: $(P)/q }],
        },
      ],
    volumes: [{ name: v, emptyDir: {} }],
  }
sub-path-escape:
  {
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: ["true"],
          env: [{ name: P, value: .. }],
          volumeMounts: [{ name: v, mountPath: /v, subPathExpr: $(P) }],
        },
      ],
    volumes: [{ name: v, emptyDir: {} }],
  }
read-only:
  {
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sh, -c, "(touch /x; echo $?; touch /v/x; echo $?) 2>&1"],
          securityContext: { readOnlyRootFilesystem: true },
          volumeMounts: [{ name: v, mountPath: /v, readOnly: true }],
        },
      ],
    volumes: [{ name: v, emptyDir: {} }],
  }
tty:
  {
    restartPolicy: Never,
    containers: [{ name: a, tty: true, stdin: true, command: [sh, -c, "test -t 0; echo $?"] }],
  }
big-message:
  {
    restartPolicy: Never,
    containers:
      [
        {
          name: a,
          command: [sh, -c, 'head -c 10000 /dev/zero | tr "\0" x > /dev/termination-log'],
        },
      ],
  }
service-links:
  { restartPolicy: Never, containers: [{ name: a, command: [sh, -c, "env | cut -d= -f1 | sort"] }] }
shared-pids:
  {
    restartPolicy: Never,
    shareProcessNamespace: true,
    containers: [{ name: a, command: [sh, -c, "sleep 1; test $$ = 1; echo $?"] }],
  }
ephemeral-storage:
  {
    terminationGracePeriodSeconds: 1,
    containers:
      [
        {
          name: a,
          command: [sh, -c, "head -c 20m /dev/zero > /v/x; sleep 1000"],
          volumeMounts: [{ name: v, mountPath: /v }],
        },
      ],
    volumes: [{ name: v, emptyDir: { sizeLimit: 1Mi } }],
  }
