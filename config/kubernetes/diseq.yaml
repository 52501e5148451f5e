# A closed network of four validators, which needs four free cores; docs/run/kubernetes.md is its manual. Replace the image with your
# build of the Dockerfile. Each pod creates its keys on its own volume, and then waits for the genesis file:
#   kubectl apply -f diseq.yaml
#   diseq accounts add pods --of self --bytes-per-day 0 --accounts-file accounts.yaml > token
#   kubectl create secret generic diseq-accounts --from-file accounts.yaml --from-file token
#   for n in 0 1 2 3; do until kubectl exec diseq-$n -c init -- cat /data/record.json > diseq-$n.json; do sleep 2; done; done
#   diseq genesis --closed --chain harbour --validator diseq-?.json > genesis.json
#   kubectl create configmap diseq-genesis --from-file genesis.json
# For an open network, leave out --closed and the accounts.
apiVersion: v1
kind: Service
metadata:
  name: diseq
spec:
  # Headless: gives each pod a stable DNS name for its peers.
  clusterIP: None
  # A validator is ready only when it reaches a quorum. Without this, pods that restart together wait for each other for ever.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: diseq
  ports:
    - { name: p2p, port: 9080, targetPort: p2p }
---
apiVersion: v1
kind: Service
metadata:
  name: diseq-api
spec:
  # Ready pods only. Messages keep their order only if a client stays with one node.
  sessionAffinity: ClientIP
  selector:
    app.kubernetes.io/name: diseq
  ports:
    - { name: http, port: 8080, targetPort: http }
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: diseq
spec:
  # Four validators tolerate one failure.
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: diseq
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: diseq
spec:
  serviceName: diseq
  # Further replicas join as followers.
  replicas: 4
  # The default would wait until the first pod is ready, which it cannot be alone.
  podManagementPolicy: Parallel
  # A rolling update ignores the disruption budget, and would stop a validator while another is down. After a change of the
  # template or the settings, run "diseq kubernetes restart".
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  selector:
    matchLabels:
      app.kubernetes.io/name: diseq
  template:
    metadata:
      labels:
        app.kubernetes.io/name: diseq
    spec:
      terminationGracePeriodSeconds: 20
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        # Otherwise every mount would make the key files readable by the group.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: diseq
      initContainers:
        - name: init
          image: diseq
          imagePullPolicy: IfNotPresent
          command:
            - diseq
            - kubernetes
            - init
            - --name=$(POD_NAME)
            - --genesis=/genesis/genesis.json
            - --accounts-file=/accounts/accounts.yaml
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            # The volume's root belongs to root, and has lost+found.
            - { name: DISEQ_HOME, value: /data/home }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            - { name: genesis, mountPath: /genesis, readOnly: true }
            - { name: accounts, mountPath: /accounts, readOnly: true }
      containers:
        - name: node
          image: diseq
          imagePullPolicy: IfNotPresent
          # Options for all pods, as DISEQ_* variables. Unlike config.yaml, they survive the loss of a volume.
          envFrom:
            - configMapRef: { name: diseq-settings, optional: true }
          env:
            - { name: POD_NAME, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: DISEQ_HOME, value: /data/home }
            # A validator's pod is ready only while it signs, so that the disruption budget counts votes.
            - { name: DISEQ_VALIDATOR_NAME, value: $(POD_NAME) }
            # A pod's IP address changes at every restart.
            - { name: DISEQ_ANNOUNCE, value: /dns4/$(POD_NAME).diseq/tcp/9080 }
          ports:
            - { name: http, containerPort: 8080 }
            - { name: p2p, containerPort: 9080 }
          # Opening or migrating a large database may take minutes.
          startupProbe:
            httpGet: { path: /health/live, port: http }
            periodSeconds: 5
            failureThreshold: 360
          # Never /health/ready: a restart helps neither a node that is syncing nor one without a quorum.
          livenessProbe:
            httpGet: { path: /health/live, port: http }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /health/ready, port: http }
            periodSeconds: 5
            timeoutSeconds: 5
            # Lets a validator connect to all others before an eviction stops the next one.
            successThreshold: 3
          resources:
            requests: { cpu: '1', memory: 1Gi }
            limits: { memory: 2Gi }
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: tmp, mountPath: /tmp }
            # Never with subPath, which does not follow changes of the Secret.
            - { name: accounts, mountPath: /accounts, readOnly: true }
      volumes:
        - { name: accounts, secret: { secretName: diseq-accounts, optional: true } }
        - { name: tmp, emptyDir: {} }
        - { name: genesis, configMap: { name: diseq-genesis, optional: true } }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: { storage: 50Gi }
