package api

import (
	"context"

	"weir/controller"
	"weir/protocol"
	"weir/security/acl"
)

// coordinatorKind describes one type of coordinator.
type coordinatorKind struct {
	topic     string // the topic that holds their state
	partition func(key string) int32
	needs     Permission
	denied    protocol.Code
	runtime   interface {
		Wait(ctx context.Context, partition int32) error
	}
}

// coordinatorsOf returns the description of a coordinator type, or nil for an unknown type.
func (s *Server) coordinatorsOf(kind int8) *coordinatorKind {
	switch kind {
	case groupCoordinator:
		return &coordinatorKind{
			topic:     offsetsTopic,
			partition: s.groupPartition,
			needs:     Permission{acl.Describe, acl.Group},
			denied:    protocol.GroupAuthorizationFailed,
			runtime:   s.Groups,
		}
	case transactionCoordinator:
		return &coordinatorKind{
			topic:     txnTopic,
			partition: s.TxnPartition,
			needs:     Permission{acl.Describe, acl.TransactionalID},
			denied:    protocol.TransactionalIDAuthorizationFailed,
			runtime:   s.Txns,
		}
	case shareCoordinator:
		return &coordinatorKind{
			topic:     ShareTopic,
			partition: s.shareKeyPartition,
			needs:     Permission{acl.ClusterAction, acl.Cluster},
			denied:    protocol.ClusterAuthorizationFailed,
			runtime:   s.Shares,
		}
	}
	return nil
}

// mayFind checks the permission for a key with Server.may or Server.allows.
func (k *coordinatorKind) mayFind(
	check func(*Session, acl.Operation, acl.Resource, string) bool, who *Session, key string,
) bool {
	if k.needs.On == acl.Cluster {
		key = acl.ClusterName
	}
	return check(who, k.needs.Op, k.needs.On, key)
}

// loadingHere reports whether this broker coordinates one of the keys and may still be loading its
// state.
func (k *coordinatorKind) loadingHere(s *Server, t *controller.Topic, keys []string) bool {
	gone, cancel := context.WithCancel(context.Background())
	cancel()
	for _, key := range keys {
		p := k.partition(key)
		if led := t.Partition(p); led != nil && led.Leader == s.NodeID &&
			k.runtime.Wait(gone, p) != nil {
			return true
		}
	}
	return false
}

// waitLoaded waits until this broker has loaded the state of the keys that it coordinates.
func (k *coordinatorKind) waitLoaded(keys []string) {
	ctx, cancel := context.WithTimeout(context.Background(), coordinatorWait)
	defer cancel()
	for _, key := range keys {
		if k.runtime.Wait(ctx, k.partition(key)) != nil {
			return
		}
	}
}
