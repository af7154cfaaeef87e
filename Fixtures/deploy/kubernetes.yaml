# Five nodes on Kubernetes. The secret `redlock` has their redis.conf, and the files for TLS: the article on deploying nodes shows them.
apiVersion: v1
kind: Service
metadata: {name: redlock}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: redlock}
  ports: [{port: 6379}]
---
# Don't delete a pod by force while its machine may only be cut off. Its server could still run, and two servers would then have one name.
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
        # If the clock were set while Redis runs, locks could end early. So chrony on the machines needs `makestep 1 3` and `rtcsync`.
        # On Azure, it has `makestep 1.0 -1`, which sets the clock at any time.
        - name: clock
          image: redis:8.2-alpine
          command:
            - sh
            - -c
            - until adjtimex | grep status | grep -qv UNSYNC; do echo "the clock is not set yet"; sleep 5; done
      containers:
        - name: redis
          image: redis:8.2-alpine
          # Not `command`: that would skip the image's entrypoint, and Redis would run as root.
          args: [redis-server, /etc/redlock/redis.conf]
          ports: [{containerPort: 6379}]
          readinessProbe: {tcpSocket: {port: 6379}, initialDelaySeconds: 70}
          volumeMounts:
            - {name: config, mountPath: /etc/redlock}
            # The entrypoint gives /data to the user redis only if it has no other files, and a volume's root has lost+found.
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
