# Five independent lock servers on Kubernetes. Before you apply this manifest, create the `redlock` secret with redis.conf
# and any TLS files. See DeployingNodes.md#kubernetes.
apiVersion: v1
kind: Service
metadata: {name: redlock}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: redlock}
  ports: [{port: 6379}]
---
# Don't force-delete a pod if its host might only be partitioned. The old server may keep running. Two servers would then
# have the same name, and both could grant the same lock.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: redlock}
spec:
  serviceName: redlock
  replicas: 5
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: redlock}}
  template:
    metadata: {labels: {app: redlock}}
    spec:
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: redlock}}
      initContainers:
        # Waits until the host's clock is synchronized, because a clock jump while Redis is running can expire locks early.
        # Configure chrony on the hosts with `makestep 1 3` and `rtcsync`. Azure Kubernetes Service uses
        # `makestep 1.0 -1` instead, which can step the clock at any time.
        - name: clock
          image: redis:8.2-alpine
          command:
            - sh
            - -c
            - until adjtimex | grep status | grep -qv UNSYNC; do echo "the clock is not set yet"; sleep 5; done
      containers:
        - name: redis
          image: redis:8.2-alpine
          # Use `args` instead of `command`, which would skip the image's entrypoint and run Redis as root.
          args: [redis-server, /etc/redlock/redis.conf]
          ports: [{containerPort: 6379}]
          # The delay makes rolling updates and drains wait for the node's quarantine. Adjust it if you change `maxTTL`.
          readinessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 70}
          volumeMounts:
            - {name: config, mountPath: /etc/redlock}
            # Mount a subdirectory, because the root of a volume contains lost+found. The entrypoint makes the redis user the
            # owner of /data only if that directory contains no unrelated files.
            - {name: data, mountPath: /data, subPath: redis}
      volumes: [{name: config, secret: {secretName: redlock}}]
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 2Gi}}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: redlock}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {app: redlock}}
