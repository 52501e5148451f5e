# A network of four validators; docs/run/install.md explains the settings. Replace the image with your build of the Dockerfile.
# Each pod creates its keys on its own volume, and then waits for the genesis file:
#   kubectl apply -f diseq.yaml
#   for n in 0 1 2 3; do kubectl exec diseq-$n -c init -- diseq keys --name diseq-$n > diseq-$n.json; done
#   diseq genesis --chain harbour --validator diseq-?.json > genesis.json
#   kubectl create configmap diseq-genesis --from-file genesis.json
# A closed network keeps its guards outside the volumes (docs/run/permissioned.md):
#   kubectl create secret generic diseq-accounts --from-file accounts.yaml
#   kubectl create configmap diseq-settings --from-literal DISEQ_PERMISSIONED=on --from-literal DISEQ_ACCOUNTS_FILE=/accounts/accounts.yaml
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
            - sh
            - -ec
            - |
              lost="$DISEQ_HOME.lost"
              # Turns keepGuards on. Unlike its variable, the file does not stop an older image during a rollback.
              keep_guards() { touch "$DISEQ_HOME/guards.yaml"; }
              [ ! -e "$DISEQ_HOME/genesis.json" ] || [ -e "$lost" ] || { keep_guards; exit 0; }
              [ -e /genesis/genesis.json ] || diseq keys --name "$(POD_NAME)"
              until [ -e /genesis/genesis.json ]; do sleep 2; done
              # The voting key of the validator with this pod's name. Only the network knows those that joined after genesis.
              lookup="const own = ({ validators }) => validators.find(({ name }) => name === '$(POD_NAME)')?.votingKey
                const [key, host] = [own(require('/genesis/genesis.json')), process.env.DISEQ_API_SERVICE_HOST]
                const headers = fs.existsSync('/accounts/token') ? { authorization: 'Bearer ' + fs.readFileSync('/accounts/token', 'utf8').trim() } : {}
                if (key || !host) console.log(key ?? '')
                else fetch('http://' + (host.includes(':') ? '[' + host + ']' : host) + ':' + process.env.DISEQ_API_SERVICE_PORT + '/v1/validators', { headers })
                  .then(async (reply) => [401, 403].includes(reply.status)
                    ? console.error('without a valid token in the Secret diseq-accounts, this pod cannot ask whether it is a validator; it continues as a follower')
                    : console.log(own(await reply.json()) ?? ''))
                  .catch(() => { console.error('waiting for a ready node, to ask whether this pod is a validator'); process.exit(1) })"
              until key=$(node -e "$lookup"); do sleep 2; done
              has_key() { [ -s "$DISEQ_HOME/keys/voting.seed" ] && diseq keys 2>/dev/null | grep -qi "$key"; }
              if [ -n "$key" ] && ! has_key; then
                touch "$lost"
                echo "$(POD_NAME) is a validator, but its keys are not on this volume. Restore $DISEQ_HOME/keys from a backup, or delete $lost to continue without them." >&2
                while [ -e "$lost" ] && ! has_key; do sleep 2; done
              fi
              peers=$(node -p "require('/genesis/genesis.json').validators
                .map(({ name, peerId }) => '/dns4/' + name + '.diseq/tcp/9080/p2p/' + peerId).join(' ')")
              checkpoint=/genesis/checkpoint.json
              if [ -e "$checkpoint" ]; then set -- --checkpoint "$checkpoint"; fi
              [ -e "$DISEQ_HOME/genesis.json" ] || diseq init --genesis /genesis/genesis.json "$@" --bootstrap $peers
              keep_guards
              # The signing record was lost with the volume.
              [ ! -e "$lost" ] || { diseq signing resume; rm "$lost"; }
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
            # Lets a validator resume signing before an update or an eviction stops the next one. minReadySeconds is no
            # substitute, because some Kubernetes versions ignore it with Parallel.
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
