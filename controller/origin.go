package controller

import (
	"cmp"
	"fmt"

	"weir/config"
)

// The resource of type HistoryConfig that the first batch of a cluster writes. Nothing changes it later.
const (
	originName = "origin"
	originKey  = "id"
	policyKey  = "policy" // the default of lost.data.policy

	originFormat = "%x %d"
)

// Origin identifies one bootstrap of a cluster. Backups and recoveries keep it, whereas a cluster that is
// bootstrapped again has another, even with the same cluster id. It is zero if an earlier version did the bootstrap.
type Origin struct {
	ID        uint64 // random
	CreatedMs int64
}

// IsBefore orders origins by their age, so that two clusters agree on which one is new.
func (o Origin) IsBefore(other Origin) bool { return o.Compare(other) < 0 }

// Compare is IsBefore for sorting.
func (o Origin) Compare(other Origin) int {
	return cmp.Or(cmp.Compare(o.CreatedMs, other.CreatedMs), cmp.Compare(o.ID, other.ID))
}

// Records returns the records with which a node that bootstraps a cluster stores its origin.
func (o Origin) Records(cfg Config) []Record {
	records := []Record{&ConfigRecord{HistoryConfig, originName, originKey, new(fmt.Sprintf(originFormat, o.ID, o.CreatedMs))}}
	if cfg.Static != nil && mayDefaultToContinue(cfg.Static) && !cfg.ContinuesKafka {
		records = append(records, &ConfigRecord{HistoryConfig, originName, policyKey, new(string(ContinueWithoutData))})
	}
	return records
}

// isLineageRecord reports whether a record is one of Origin.Records, or stores a NodeStorage.
func isLineageRecord(rec Record) bool {
	c, ok := rec.(*ConfigRecord)
	return ok && c.ResourceType == HistoryConfig && (c.ResourceName == originName || c.ResourceName == storageName)
}

// IsUnused reports whether the cluster has no topics, ACLs or users.
func (m *Image) IsUnused() bool {
	for range m.ACLs() {
		return false
	}
	for range m.SCRAMCredentials() {
		return false
	}
	return m.NumTopics() == 0
}

// Origin returns the origin of the cluster.
func (m *configTable) Origin() (o Origin) {
	if _, err := fmt.Sscanf(m.Config(HistoryConfig, originName)[originKey], originFormat, &o.ID, &o.CreatedMs); err != nil {
		return Origin{}
	}
	return o
}

// LostDataPolicy is a value of lost.data.policy.
type LostDataPolicy string

// The values of lost.data.policy.
const (
	WaitForData         LostDataPolicy = "wait"
	ContinueWithoutData LostDataPolicy = "continue"
)

// LostDataPolicy returns the policy of the node with the configs s, which may be nil. Without lost.data.policy, it is
// ContinueWithoutData only if both this node and the one that bootstrapped the cluster have that default. So
// an upgrade never changes it, and data that moves to Kubernetes or gets a bucket is waited for.
func (m *Image) LostDataPolicy(s *config.Static) LostDataPolicy {
	switch {
	case s == nil:
	case ExplicitPolicy(s) != "":
		return ExplicitPolicy(s)
	case mayDefaultToContinue(s) && (m.ClusterID == "" || m.Config(HistoryConfig, originName)[policyKey] == string(ContinueWithoutData)):
		return ContinueWithoutData
	}
	return WaitForData
}

// ExplicitPolicy returns lost.data.policy, or "" if it is not set. s may be nil.
func ExplicitPolicy(s *config.Static) LostDataPolicy {
	if s == nil {
		return ""
	}
	return LostDataPolicy(s.String("lost.data.policy"))
}

// IsInImage reports whether a node runs in the container image, outside Kubernetes.
func IsInImage(s *config.Static) bool {
	return s.String("internal.lost.data.policy.default") == string(ContinueWithoutData)
}

func mayDefaultToContinue(s *config.Static) bool {
	return IsInImage(s) && !s.Bool("remote.log.storage.system.enable")
}
