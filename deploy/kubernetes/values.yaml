# The values from which make kubernetes generates weir.yaml. Clusters exist with these names and
# selectors, and Kubernetes rejects a change of them.
replicaCount: 3
seedCount: 3
balance: "off"
config:
  default.replication.factor: 3
  min.insync.replicas: 2
fullnameOverride: weir
serviceName: kafka
headlessServiceName: weir
instanceLabel: false
