package v3

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// readCluster asks for the brokers of the cluster, and checks its id.
func (a *API) readCluster(ctx context.Context, id string) (*kmsg.MetadataResponse, error) {
	r := kmsg.NewPtrMetadataRequest()
	r.Topics = []kmsg.MetadataRequestTopic{} // no topics; nil would mean all
	return a.readMetadata(ctx, id, r)
}

// readMetadata sends a request for metadata, and checks the id of the cluster if it is not empty.
func (a *API) readMetadata(
	ctx context.Context, id string, r *kmsg.MetadataRequest,
) (*kmsg.MetadataResponse, error) {
	resp, err := r.RequestWith(ctx, a.producer.Client)
	if err != nil {
		return nil, err
	}
	if id != "" && clusterID(resp) != id {
		return nil, notFound("Cluster %s cannot be found.", id)
	}
	return resp, nil
}

func clusterID(r *kmsg.MetadataResponse) string {
	if r.ClusterID == nil {
		return ""
	}
	return *r.ClusterID
}

// readTopics asks for all topics of a cluster, also the internal ones.
func (a *API) readTopics(
	ctx context.Context, cluster string, operations bool,
) ([]kmsg.MetadataResponseTopic, error) {
	r := kmsg.NewPtrMetadataRequest()
	r.IncludeTopicAuthorizedOperations = operations
	resp, err := a.readMetadata(ctx, cluster, r)
	if err != nil {
		return nil, err
	}
	return resp.Topics, nil
}

// readTopic asks for a topic of a cluster.
func (a *API) readTopic(
	ctx context.Context, cluster, name string, operations bool,
) (*kmsg.MetadataResponseTopic, error) {
	r := kmsg.NewPtrMetadataRequest()
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &name
	r.Topics = append(r.Topics, t)
	r.IncludeTopicAuthorizedOperations = operations
	resp, err := a.readMetadata(ctx, cluster, r)
	switch {
	case err != nil:
		return nil, err
	case len(resp.Topics) != 1:
		return nil, fmt.Errorf("the broker has described %d topics instead of one",
			len(resp.Topics))
	}
	// A topic with a partition that has no leader is there all the same.
	err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	if err != nil && err != kerr.LeaderNotAvailable {
		return nil, err
	}
	return &resp.Topics[0], nil
}
