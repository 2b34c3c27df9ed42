package rpk

import (
	"cmp"
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/status"
	"weir/protocol"
)

// ReadStatus reads the state of a cluster. Health checks have no ACLs, so if the user may not describe
// the metadata quorum, the result has only the brokers and the visible topics.
func ReadStatus(ctx context.Context, broker status.Requester) (*status.Cluster, error) {
	s, err := status.ReadFrom(ctx, broker)
	if !errors.Is(err, protocol.ClusterAuthorizationFailed) {
		return s, err
	}
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	s = visibleStatus(m)
	return s, s.ReadBrokers(ctx, broker)
}

// visibleStatus returns the controller and the troubled partitions of a Metadata response.
func visibleStatus(m *kmsg.MetadataResponse) *status.Cluster {
	s := &status.Cluster{Leader: m.ControllerID, Partial: true}
	for _, t := range m.Topics {
		for _, p := range t.Partitions {
			if p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				s.Troubled = append(s.Troubled, status.Partition{
					Topic: *cmp.Or(t.Topic, new("")), Partition: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR})
			}
		}
	}
	return s
}
