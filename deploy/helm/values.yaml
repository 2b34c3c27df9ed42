# The number of brokers. Raising it does not restart any pod. Before you lower it, remove the
# brokers with the highest ordinals: see docs/kubernetes.md.
replicaCount: 1

image:
  registry: "" # global.imageRegistry takes precedence
  repository: weir
  tag: ""
  pullPolicy: ""
  pullSecrets: [] # names of secrets, in addition to global.imagePullSecrets

# The volume of each broker. Kubernetes rejects a change after the installation.
storage:
  size: 10Gi
  className: "" # empty for the default class

resources:
  requests:
    cpu: 250m
    memory: 256Mi
  limits:
    memory: 1Gi

# cluster.balance: auto, repair or "off".
balance: auto

# Broker configs, such as default.replication.factor: 3. A change restarts the pods one at a time.
config: {}

# The racks of pods 0, 1, 2 and so on; the list repeats. This does not affect scheduling.
racks: []
# Instead of racks: the pod label that holds the rack, such as topology.kubernetes.io/zone. The pods
# are also spread over the nodes by this label.
rackLabel: ""

tls:
  enabled: false
  existingSecret: "" # with tls.crt, tls.key and ca.crt
  # A key of the secret that contains both the private key and the certificate, such as cert-manager's
  # tls-combined.pem. Brokers then use a renewed certificate without a restart.
  combinedKey: ""

# SCRAM-SHA-512 and SCRAM-SHA-256. The brokers authenticate to each other as this first user.
sasl:
  enabled: false
  username: admin
  existingSecret: ""
  passwordKey: password

# Topics that a Job creates if they do not exist. Omitted fields use the brokers' defaults.
#   - name: orders
#     partitions: 6
#     replicas: 3
#     config:
#       retention.ms: 604800000
topics: []
jobResources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi

# Needs the Prometheus Operator.
serviceMonitor:
  enabled: false
  interval: ""
  labels: {}

podAnnotations: {}
podSecurityContext:
  runAsUser: 1000
  runAsGroup: 1000
  runAsNonRoot: true
  fsGroup: 1000
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
nodeSelector: {}
tolerations: []
affinity: {}
extraEnv: [] # of the brokers, in Kubernetes' format

# The names and instanceLabel cannot change after the installation.
fullnameOverride: "" # of the StatefulSet; default: RELEASE-weir
serviceName: "" # of the bootstrap address; default: the name of the StatefulSet
headlessServiceName: "" # default: the name of the StatefulSet with -headless
instanceLabel: true # whether selectors include the release name

# If this is not 0, the first seedCount pods bootstrap the cluster, and the others find it through
# them. This allows kubectl scale, but not below seedCount. At least 3.
seedCount: 0
