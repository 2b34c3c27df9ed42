# The number of brokers. Raising it does not restart any pod. Before you lower it, remove the
# brokers with the highest ordinals: see docs/operate/kubernetes.md.
# With two brokers, set offsets.topic.replication.factor, transaction.state.log.replication.factor and
# share.coordinator.state.topic.replication.factor to 2 in config, for groups and transactions.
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
# Unless you set it here, lost.data.policy is wait.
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
  # Also serve the console, the metrics, the schema registry and the REST proxy over HTTPS only.
  http: false

# SCRAM-SHA-512 and SCRAM-SHA-256. The brokers authenticate to each other as this first user.
sasl:
  enabled: false
  username: admin
  existingSecret: ""
  passwordKey: password

# A listener on each pod's loopback interface, for kubectl port-forward. Pod N advertises localhost
# and the port firstPort + N. It is off if extraEnv sets the listeners.
portForward:
  enabled: true
  firstPort: 9094

# A listener and a Service per broker, for clients outside Kubernetes. In hosts and annotations, %d
# is the pod's number.
external:
  type: "" # NodePort or LoadBalancer
  # What pods 0, 1, 2 and so on advertise; the list repeats. NodePort's default is the node's address.
  hosts: []
  firstNodePort: 30092 # pod N has this port + N; load balancers have 9095
  annotations: {}
  sourceRanges: [] # the networks that may use the load balancers

schemaRegistry:
  port: 8081 # of the bootstrap Service; 0 for none

# true, or a list of pod numbers. From their next start, these pods keep their volumes but run no
# broker: see docs/operate/kubernetes.md.
maintenance: false

# Overrides for the checks of helm upgrade: the revision that the error specifies, or true for always.
allowUnready: false
allowScaleDown: false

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

serviceAccount:
  create: false
  name: "" # default with create: the name of the StatefulSet
  annotations: {} # with create, such as eks.amazonaws.com/role-arn

updateStrategy: {} # of the StatefulSet, such as {type: OnDelete}
priorityClassName: ""
podLabels: {}
podAnnotations: {}
openShift: false # omits the three ids of podSecurityContext, so that OpenShift assigns them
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

# Of the brokers, in Kubernetes' format.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# The names and instanceLabel cannot change after the installation.
fullnameOverride: "" # of the StatefulSet; default: RELEASE-weir
serviceName: "" # of the bootstrap address; default: the name of the StatefulSet
headlessServiceName: "" # default: the name of the StatefulSet with -headless
instanceLabel: true # whether selectors include the release name

# If this is not 0, the first seedCount pods bootstrap the cluster, and the others find it through
# them. This allows kubectl scale, but not below seedCount. At least 3. An empty pod 0 asks only these
# pods whether a cluster exists.
seedCount: 0
