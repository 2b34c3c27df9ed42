// Package policy is a filter that enforces rules for topics and records: partitions, replication,
// retention and names of topics, and acks and compression of produced records. A new topic that
// breaks a rule, also by the cluster's defaults, is rejected with POLICY_VIOLATION and an error
// message that names the rule; the other topics of the request are created. The rules also apply to
// auto-created topics, to later changes of configs and replicas, and to added partitions.
package policy
