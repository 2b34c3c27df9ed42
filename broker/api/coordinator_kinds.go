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
	mayFind   func(who *Session, key string) bool
	denied    protocol.Code
	runtime   interface {
		Wait(ctx context.Context, partition int32) error
	}
}

// coordinatorsOf returns the description of a coordinator type, or nil for an unknown type.
func (s *Server) coordinatorsOf(kind int8) *coordinatorKind {
	switch kind {
	case groupCoordinator:
		may := func(who *Session, key string) bool { return s.mayGroup(who, acl.Describe, key) }
		return &coordinatorKind{
			topic:     offsetsTopic,
			partition: s.groupPartition,
			mayFind:   may,
			denied:    protocol.GroupAuthorizationFailed,
			runtime:   s.Groups,
		}
	case transactionCoordinator:
		may := func(who *Session, key string) bool { return s.mayTxn(who, acl.Describe, key) }
		return &coordinatorKind{
			topic:     txnTopic,
			partition: s.TxnPartition,
			mayFind:   may,
			denied:    protocol.TransactionalIDAuthorizationFailed,
			runtime:   s.Txns,
		}
	case shareCoordinator:
		may := func(who *Session, _ string) bool { return s.mayCluster(who, acl.ClusterAction) }
		return &coordinatorKind{
			topic:     ShareTopic,
			partition: s.shareKeyPartition,
			mayFind:   may,
			denied:    protocol.ClusterAuthorizationFailed,
			runtime:   s.Shares,
		}
	}
	return nil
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
