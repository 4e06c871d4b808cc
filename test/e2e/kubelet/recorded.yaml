# The outcomes of pods.yaml under a kubelet of Kubernetes (record.ts).
always-exits:
  - Running BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - container a waits CrashLoopBackOff back-off (time) restarting failed container=a pod=always-exits_kubelet((uid))
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/always-exits to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Warning BackOff spec.containers{a} Back-off restarting failed container a in pod always-exits_kubelet((uid))
  - log a
bad-image:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of Bad Name:x ready false started false
  - container a resources undefined
  - 'container a waits InvalidImageName Failed to apply default image tag "Bad Name:x": couldn''t parse image name "Bad Name:x": invalid reference format: repository name (library/Bad Name) must be lowercase'
  - event Normal Scheduled  Successfully assigned kubelet/bad-image to (node)
  - "event Warning Failed spec.containers{a} Error: InvalidImageName"
  - 'event Warning InspectFailed spec.containers{a} Failed to apply default image tag "Bad Name:x": couldn''t parse image name "Bad Name:x": invalid reference format: repository name (library/Bad Name) must be lowercase'
  - 'log a Error from server (BadRequest): container "a" in pod "bad-image" is waiting to start: InvalidImageName'
big-message:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/big-message to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a
classes:
  - Running Burstable
  - condition ContainersReady True
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - condition Ready True
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready true started true
  - container a resources {"limits":{"cpu":"100m","memory":"32Mi"},"requests":{"cpu":"10m","memory":"32Mi"}}
  - container a runs
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/classes to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a
deadline:
  - Failed BestEffort DeadlineExceeded Pod was active on the node longer than the specified deadline
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - container a ended 137 Error
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal DeadlineExceeded  Pod was active on the node longer than the specified deadline
  - event Normal Killing spec.containers{a} Stopping container a
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/deadline to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a
dies-of-liveness:
  - Running BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before ended 137 Error
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - container a waits CrashLoopBackOff back-off (time) restarting failed container=a pod=dies-of-liveness_kubelet((uid))
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Killing spec.containers{a} Container a failed liveness probe, will be restarted
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/dies-of-liveness to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Warning BackOff spec.containers{a} Back-off restarting failed container a in pod dies-of-liveness_kubelet((uid))
  - "event Warning Unhealthy spec.containers{a} Liveness probe failed: sick"
  - log a
done:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed done
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/done to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a
downward:
  - Succeeded Burstable
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v
  - container a of busybox:latest ready false started false
  - container a resources {"limits":{"cpu":"1500m","memory":"32Mi"},"requests":{"cpu":"10m","memory":"16Mi"}}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/downward to (node)
  - event Normal Started spec.containers{a} Started container a
  - |-
    log a XACCOUNT=default
    XCPU=2
    XCPUM=1500
    XMEM=16777216
    XNAME=downward
    XREF=downward-$(NOPE)-$(XNAME)
    XSPACE=kubelet
    more="than-one"
    name="downward"10
ephemeral-storage:
  - Failed BestEffort Evicted Usage of EmptyDir volume "v" exceeds the limit "1Mi".
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before ended 137 ContainerStatusUnknown The container could not be located when the pod was deleted.  The container used to be Running
  - container a ended 137 ContainerStatusUnknown The container could not be located when the pod was terminated
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v
  - container a of busybox ready false started false
  - container a resources undefined
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Killing spec.containers{a} Stopping container a
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/ephemeral-storage to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Warning Evicted  Usage of EmptyDir volume "v" exceeds the limit "1Mi".
  - 'log a Error from server (BadRequest): container "a" in pod "ephemeral-storage" is terminated'
fails:
  - Failed BestEffort
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - container a ended 3 Error bad
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/fails to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a bad
gated:
  - Running BestEffort
  - condition ContainersReady True
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - condition Ready False ReadinessGatesNotReady corresponding condition of pod readiness gate "example.com/a" does not exist.
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready true started true
  - container a resources {}
  - container a runs
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/gated to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a
gated-scheduling:
  - Pending BestEffort
  - condition PodScheduled False SchedulingGated Scheduling is blocked due to non-empty scheduling gates
  - log a
host-path-missing:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits ContainerCreating
  - event Normal Scheduled  Successfully assigned kubelet/host-path-missing to (node)
  - 'event Warning FailedMount  MountVolume.SetUp failed for volume "v" : hostPath type check failed: /no/such/path is not a directory'
  - 'log a Error from server (BadRequest): container "a" in pod "host-path-missing" is waiting to start: ContainerCreating'
init-fails:
  - Failed BestEffort
  - condition ContainersReady False PodFailed
  - "condition Initialized False ContainersNotInitialized containers with incomplete status: [i j]"
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits PodInitializing
  - container i before
  - container i ended 1 Error
  - container i mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container i of busybox:latest ready false started false
  - container i resources {}
  - container j before
  - container j mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container j of busybox ready false started false
  - container j resources undefined
  - container j waits PodInitializing
  - "event Normal Created spec.initContainers{i} Created container: i"
  - event Normal Pulled spec.initContainers{i} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/init-fails to (node)
  - event Normal Started spec.initContainers{i} Started container i
  - 'log a Error from server (BadRequest): container "a" in pod "init-fails" is waiting to start: PodInitializing'
init-fails-again:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - "condition Initialized False ContainersNotInitialized containers with incomplete status: [i]"
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits PodInitializing
  - container i before ended 1 Error
  - container i mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container i of busybox:latest ready false started false
  - container i resources {}
  - container i waits CrashLoopBackOff back-off (time) restarting failed container=i pod=init-fails-again_kubelet((uid))
  - "event Normal Created spec.initContainers{i} Created container: i"
  - event Normal Pulled spec.initContainers{i} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/init-fails-again to (node)
  - event Normal Started spec.initContainers{i} Started container i
  - event Warning BackOff spec.initContainers{i} Back-off restarting failed container i in pod init-fails-again_kubelet((uid))
  - 'log a Error from server (BadRequest): container "a" in pod "init-fails-again" is waiting to start: PodInitializing'
init-order:
  - Running BestEffort
  - condition ContainersReady True
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - condition Ready True
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready true started true
  - container a resources {}
  - container a runs
  - container i before
  - container i ended 0 Completed
  - container i mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container i of busybox:latest ready true started false
  - container i resources {}
  - container j before
  - container j ended 0 Completed
  - container j mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container j of busybox:latest ready true started false
  - container j resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - "event Normal Created spec.initContainers{i} Created container: i"
  - "event Normal Created spec.initContainers{j} Created container: j"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Pulled spec.initContainers{i} Container image "busybox" already present on machine
  - event Normal Pulled spec.initContainers{j} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/init-order to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Normal Started spec.initContainers{i} Started container i
  - event Normal Started spec.initContainers{j} Started container j
  - log a
init-runs:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - "condition Initialized False ContainersNotInitialized containers with incomplete status: [i j]"
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits PodInitializing
  - container i before
  - container i mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container i of busybox:latest ready false started true
  - container i resources {}
  - container i runs
  - container j before
  - container j mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container j of busybox ready false started false
  - container j resources undefined
  - container j waits PodInitializing
  - "event Normal Created spec.initContainers{i} Created container: i"
  - event Normal Pulled spec.initContainers{i} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/init-runs to (node)
  - event Normal Started spec.initContainers{i} Started container i
  - 'log a Error from server (BadRequest): container "a" in pod "init-runs" is waiting to start: PodInitializing'
killed:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/killed to (node)
  - event Normal Started spec.containers{a} Started container a
  - "log a sh: invalid number '$'"
liveness-http:
  - Failed BestEffort
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - container a ended 137 Error
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Killing spec.containers{a} Stopping container a
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/liveness-http to (node)
  - event Normal Started spec.containers{a} Started container a
  - 'event Warning Unhealthy spec.containers{a} Liveness probe failed: Get "http://(address):81/": dial tcp (address):81: connect: connection refused'
  - log a
names:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/names to (node)
  - event Normal Started spec.containers{a} Started container a
  - |-
    log a h
    # Kubernetes-managed hosts file.
    127.0.0.1	localhost
    ::1	localhost ip6-localhost ip6-loopback
    fe00::0	ip6-localnet
    fe00::0	ip6-mcastprefix
    fe00::1	ip6-allnodes
    fe00::2	ip6-allrouters

    # Entries added by HostAliases.
    1.2.3.4	x	y
    nameserver 9.9.9.9
    options ndots:3
    search a.b
no-claim:
  - Pending BestEffort
  - 'condition PodScheduled False Unschedulable 0/1 nodes are available: persistentvolumeclaim "nothing" not found. not found'
  - 'event Warning FailedScheduling  0/1 nodes are available: persistentvolumeclaim "nothing" not found. not found'
  - log a
no-command:
  - Failed BestEffort
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - 'container a ended 128 StartError failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "/no/such/thing": stat /no/such/thing: no such file or directory: unknown'
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/no-command to (node)
  - 'event Warning Failed spec.containers{a} Error: failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "/no/such/thing": stat /no/such/thing: no such file or directory: unknown'
  - log a
no-command-again:
  - Running BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - 'container a before ended 128 StartError failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "/no/such/thing": stat /no/such/thing: no such file or directory: unknown'
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - container a waits CrashLoopBackOff back-off (time) restarting failed container=a pod=no-command-again_kubelet((uid))
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/no-command-again to (node)
  - event Warning BackOff spec.containers{a} Back-off restarting failed container a in pod no-command-again_kubelet((uid))
  - 'event Warning Failed spec.containers{a} Error: failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "/no/such/thing": stat /no/such/thing: no such file or directory: unknown'
  - log a
no-config-map:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits CreateContainerConfigError configmap "nothing" not found
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/no-config-map to (node)
  - 'event Warning Failed spec.containers{a} Error: configmap "nothing" not found'
  - 'log a Error from server (BadRequest): container "a" in pod "no-config-map" is waiting to start: CreateContainerConfigError'
no-directory:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/no-directory to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a /a/b/c
no-image:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of nothing-here:1 ready false started false
  - container a resources undefined
  - container a waits ErrImageNeverPull Container image "nothing-here:1" is not present with pull policy of Never
  - event Normal Scheduled  Successfully assigned kubelet/no-image to (node)
  - event Warning ErrImageNeverPull spec.containers{a} Container image "nothing-here:1" is not present with pull policy of Never
  - "event Warning Failed spec.containers{a} Error: ErrImageNeverPull"
  - 'log a Error from server (BadRequest): container "a" in pod "no-image" is waiting to start: ErrImageNeverPull'
no-secret-key:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits CreateContainerConfigError secret "nothing" not found
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/no-secret-key to (node)
  - 'event Warning Failed spec.containers{a} Error: secret "nothing" not found'
  - 'log a Error from server (BadRequest): container "a" in pod "no-secret-key" is waiting to start: CreateContainerConfigError'
no-secret-volume:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits ContainerCreating
  - event Normal Scheduled  Successfully assigned kubelet/no-secret-volume to (node)
  - 'event Warning FailedMount  MountVolume.SetUp failed for volume "v" : secret "nothing" not found'
  - 'log a Error from server (BadRequest): container "a" in pod "no-secret-volume" is waiting to start: ContainerCreating'
not-a-program:
  - Failed BestEffort
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - 'container a ended 128 StartError failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "/etc/passwd": permission denied: unknown'
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/not-a-program to (node)
  - 'event Warning Failed spec.containers{a} Error: failed to create containerd task: failed to create shim task: OCI runtime create failed: runc create failed: unable to start container process: exec: "/etc/passwd": permission denied: unknown'
  - log a
not-ready:
  - Running BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started true
  - container a resources {}
  - container a runs
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/not-ready to (node)
  - event Normal Started spec.containers{a} Started container a
  - "event Warning Unhealthy spec.containers{a} Readiness probe failed:"
  - log a
nowhere:
  - Pending BestEffort
  - "condition PodScheduled False Unschedulable 0/1 nodes are available: 1 node(s) didn't match Pod's node affinity/selector. preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
  - "event Warning FailedScheduling  0/1 nodes are available: 1 node(s) didn't match Pod's node affinity/selector. preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
  - log a
on-failure:
  - Running BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before ended 4 Error
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - container a waits CrashLoopBackOff back-off (time) restarting failed container=a pod=on-failure_kubelet((uid))
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/on-failure to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Warning BackOff spec.containers{a} Back-off restarting failed container a in pod on-failure_kubelet((uid))
  - log a
one-of-two:
  - Failed BestEffort
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - container b before
  - container b ended 1 Error
  - container b mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container b of busybox:latest ready false started false
  - container b resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - "event Normal Created spec.containers{b} Created container: b"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Pulled spec.containers{b} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/one-of-two to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Normal Started spec.containers{b} Started container b
  - log a
optional-config-map:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/optional-config-map to (node)
  - event Normal Started spec.containers{a} Started container a
  - |-
    log a HOME=/root
    HOSTNAME=optional-config-map
    KUBERNETES_PORT=tcp://10.96.0.1:443
    KUBERNETES_PORT_443_TCP=tcp://10.96.0.1:443
    KUBERNETES_PORT_443_TCP_ADDR=10.96.0.1
    KUBERNETES_PORT_443_TCP_PORT=443
    KUBERNETES_PORT_443_TCP_PROTO=tcp
    KUBERNETES_SERVICE_HOST=10.96.0.1
    KUBERNETES_SERVICE_PORT=443
    KUBERNETES_SERVICE_PORT_HTTPS=443
    PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
    PWD=/
    SHLVL=1
post-start-fails:
  - Running BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before ended 137 Error
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - container a waits CrashLoopBackOff back-off (time) restarting failed container=a pod=post-start-fails_kubelet((uid))
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Killing spec.containers{a} FailedPostStartHook
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/post-start-fails to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Warning BackOff spec.containers{a} Back-off restarting failed container a in pod post-start-fails_kubelet((uid))
  - event Warning FailedPostStartHook spec.containers{a} PostStartHook failed
  - log a
read-only:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/read-only to (node)
  - event Normal Started spec.containers{a} Started container a
  - |-
    log a touch: /x: Read-only file system
    1
    touch: /v/x: Read-only file system
    1
root-refused:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox ready false started false
  - container a resources undefined
  - 'container a waits CreateContainerConfigError container has runAsNonRoot and image will run as root (pod: "root-refused_kubelet((uid))", container: a)'
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/root-refused to (node)
  - 'event Warning Failed spec.containers{a} Error: container has runAsNonRoot and image will run as root (pod: "root-refused_kubelet((uid))", container: a)'
  - 'log a Error from server (BadRequest): container "a" in pod "root-refused" is waiting to start: CreateContainerConfigError'
service-links:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/service-links to (node)
  - event Normal Started spec.containers{a} Started container a
  - |-
    log a HOME
    HOSTNAME
    KUBERNETES_PORT
    KUBERNETES_PORT_443_TCP
    KUBERNETES_PORT_443_TCP_ADDR
    KUBERNETES_PORT_443_TCP_PORT
    KUBERNETES_PORT_443_TCP_PROTO
    KUBERNETES_SERVICE_HOST
    KUBERNETES_SERVICE_PORT
    KUBERNETES_SERVICE_PORT_HTTPS
    PATH
    PWD
    SHLVL
shared-pids:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/shared-pids to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a 1
sidecar:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - container s before
  - container s ended 0 Completed
  - container s mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container s of busybox:latest ready false started false
  - container s resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - "event Normal Created spec.initContainers{s} Created container: s"
  - event Normal Killing spec.initContainers{s} Stopping container s
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Pulled spec.initContainers{s} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/sidecar to (node)
  - event Normal Started spec.containers{a} Started container a
  - event Normal Started spec.initContainers{s} Started container s
  - log a
sidecar-not-started:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [s a]"
  - "condition Initialized False ContainersNotInitialized containers with incomplete status: [s]"
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [s a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox ready false started false
  - container a resources undefined
  - container a waits PodInitializing
  - container s before
  - container s mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container s of busybox:latest ready false started false
  - container s resources {}
  - container s runs
  - "event Normal Created spec.initContainers{s} Created container: s"
  - event Normal Pulled spec.initContainers{s} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/sidecar-not-started to (node)
  - event Normal Started spec.initContainers{s} Started container s
  - "event Warning Unhealthy spec.initContainers{s} Startup probe failed:"
  - 'log a Error from server (BadRequest): container "a" in pod "sidecar-not-started" is waiting to start: PodInitializing'
startup-fails:
  - Failed BestEffort
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - container a ended 137 Error
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Killing spec.containers{a} Stopping container a
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/startup-fails to (node)
  - event Normal Started spec.containers{a} Started container a
  - "event Warning Unhealthy spec.containers{a} Startup probe failed: dial tcp (address):81: connect: connection refused"
  - log a
sub-path:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/sub-path to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a 1
sub-path-escape:
  - Pending BestEffort
  - "condition ContainersReady False ContainersNotReady containers with unready status: [a]"
  - condition Initialized True
  - condition PodReadyToStartContainers True
  - condition PodScheduled True
  - "condition Ready False ContainersNotReady containers with unready status: [a]"
  - container a before
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v
  - container a of busybox ready false started false
  - container a resources undefined
  - "container a waits CreateContainerConfigError unable to provision SubPath `..`: must not contain '..'"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/sub-path-escape to (node)
  - "event Warning Failed spec.containers{a} Error: unable to provision SubPath `..`: must not contain '..'"
  - 'log a Error from server (BadRequest): container "a" in pod "sub-path-escape" is waiting to start: CreateContainerConfigError'
too-big:
  - Pending Burstable
  - "condition PodScheduled False Unschedulable 0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
  - "event Warning FailedScheduling  0/1 nodes are available: 1 Insufficient cpu. preemption: 0/1 nodes are available: 1 Preemption is not helpful for scheduling."
  - log a
too-much-memory:
  - Failed Burstable
  - condition ContainersReady False PodFailed
  - condition Initialized True
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodFailed
  - container a before
  - container a ended 137 OOMKilled
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {"limits":{"memory":"16Mi"},"requests":{"memory":"16Mi"}}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/too-much-memory to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a Killed
tty:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/tty to (node)
  - event Normal Started spec.containers{a} Started container a
  - log a 0
unsafe-sysctl:
  - 'Failed BestEffort SysctlForbidden Pod was rejected: forbidden sysctl: "kernel.msgmax" not allowlisted'
  - event Normal Scheduled  Successfully assigned kubelet/unsafe-sysctl to (node)
  - 'event Warning SysctlForbidden  forbidden sysctl: "kernel.msgmax" not allowlisted'
  - 'log a Error from server (BadRequest): container "a" in pod "unsafe-sysctl" is not available'
user-names:
  - Succeeded BestEffort
  - condition ContainersReady False PodCompleted
  - condition Initialized True PodCompleted
  - condition PodReadyToStartContainers False
  - condition PodScheduled True
  - condition Ready False PodCompleted
  - container a before
  - container a ended 0 Completed
  - container a mount kube-api-access-(id) /var/run/secrets/kubernetes.io/serviceaccount read-only Disabled
  - container a mount v /v
  - container a of busybox:latest ready false started false
  - container a resources {}
  - "event Normal Created spec.containers{a} Created container: a"
  - event Normal Pulled spec.containers{a} Container image "busybox" already present on machine
  - event Normal Scheduled  Successfully assigned kubelet/user-names to (node)
  - event Normal Started spec.containers{a} Started container a
  - |-
    log a uid=1000 gid=2000 groups=2000,3000,4000
    drwxrwsrwx    2 0        3000          4096 (date) /v
    total 0
    -rw-r--r--    1 1000     3000             0 (date) a
