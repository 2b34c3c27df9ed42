package client

import (
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/permits"
	"weir/internal/report/status"
	"weir/protocol"
)

// IsDenied reports whether a broker has rejected a request because its user lacks a permission.
func IsDenied(err error) bool {
	return slices.ContainsFunc([]*kerr.Error{
		kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
	}, func(denied *kerr.Error) bool { return errors.Is(err, denied) || Is(err, protocol.Code(denied.Code)) })
}

// Operations is the set of operations that the user may perform on a resource.
type Operations int32

// unknownOperations is what brokers send if they do not report the set.
const unknownOperations Operations = math.MinInt32

// Lacks reports whether the user is known not to have a permission.
func (o Operations) Lacks(operation kmsg.ACLOperation) bool {
	return o != unknownOperations && o&(1<<operation) == 0
}

// ClusterOperations returns what the user may do with the cluster. Without Describe on it, lists
// have only the groups that the user may describe. For topics, see SeesAllTopics.
func (c *Client) ClusterOperations(ctx context.Context) (Operations, error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeClusterAuthorizedOperations = true
	resp, err := c.Call(ctx, "describeCluster", req)
	if Is(err, protocol.UnsupportedVersion) {
		return unknownOperations, nil
	}
	if err != nil {
		return unknownOperations, err
	}
	return Operations(resp.(*kmsg.DescribeClusterResponse).ClusterAuthorizedOperations), nil
}

// SeesAllTopics reports whether lists of topics are known to be complete.
func (c *Client) SeesAllTopics(ctx context.Context) bool { return status.SeesAllTopics(ctx, c.Client) }

// TopicOperations returns what the user may do with an existing topic.
func (c *Client) TopicOperations(ctx context.Context, name string) (Operations, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.IncludeTopicAuthorizedOperations = true
	topic := kmsg.NewMetadataRequestTopic()
	topic.Topic = &name
	req.Topics = append(req.Topics, topic)
	resp, err := c.Call(ctx, "metadata", req)
	if err != nil {
		return unknownOperations, err
	}
	for _, t := range resp.(*kmsg.MetadataResponse).Topics {
		return Operations(t.AuthorizedOperations), kerr.ErrorForCode(t.ErrorCode)
	}
	return unknownOperations, nil
}

// deniedTopics returns those of the topics that the user may not describe.
func (c *Client) deniedTopics(ctx context.Context, topics map[string]bool) (denied []string, err error) {
	if len(topics) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrMetadataRequest()
	for name := range topics {
		if permits.LacksOnTopic(ctx, kmsg.ACLOperationDescribe, name) {
			denied = append(denied, name)
		} else {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	if len(req.Topics) == 0 {
		return denied, nil
	}
	resp, err := req.RequestWith(ctx, c.Client)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		if t.Topic != nil && t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			denied = append(denied, *t.Topic)
		}
	}
	return denied, nil
}

// CheckGroupRead returns an error if the user lacks Read on a group, which need not exist. Any broker
// checks this permission for a heartbeat, and one without a member changes nothing.
func (c *Client) CheckGroupRead(ctx context.Context, name string) error {
	brokers, err := c.Brokers(ctx)
	if err != nil || len(brokers) == 0 {
		return err
	}
	resp, err := c.CallBroker(ctx, brokers[0].ID, "heartbeat", &kmsg.HeartbeatRequest{Group: name, Generation: -1})
	if err == nil && resp.(*kmsg.HeartbeatResponse).ErrorCode == kerr.GroupAuthorizationFailed.Code {
		return kerr.GroupAuthorizationFailed
	}
	return err
}

// GroupOperations returns what the user may do with an existing group.
func (c *Client) GroupOperations(ctx context.Context, g Group) (Operations, error) {
	described, err := c.withCoordinator(ctx, &GroupDescription{ID: g.ID})
	if err != nil {
		return unknownOperations, err
	}
	ids := []string{g.ID}
	var req kmsg.Request
	switch strings.ToLower(g.Type) {
	case "consumer":
		req = &kmsg.ConsumerGroupDescribeRequest{Groups: ids, IncludeAuthorizedOperations: true}
	case "share":
		req = &kmsg.ShareGroupDescribeRequest{GroupIDs: ids, IncludeAuthorizedOperations: true}
	case "streams":
		req = &kmsg.StreamsGroupDescribeRequest{Groups: ids, IncludeAuthorizedOperations: true}
	default:
		req = &kmsg.DescribeGroupsRequest{Groups: ids, IncludeAuthorizedOperations: true}
	}
	resp, err := c.CallBroker(ctx, described.Coordinator.ID, "describeGroups", req)
	operations, code := int32(unknownOperations), int16(0)
	switch r := resp.(type) {
	case *kmsg.ConsumerGroupDescribeResponse:
		for _, d := range r.Groups {
			operations, code = d.AuthorizedOperations, d.ErrorCode
		}
	case *kmsg.ShareGroupDescribeResponse:
		for _, d := range r.Groups {
			operations, code = d.AuthorizedOperations, d.ErrorCode
		}
	case *kmsg.StreamsGroupDescribeResponse:
		for _, d := range r.Groups {
			operations, code = d.AuthorizedOperations, d.ErrorCode
		}
	case *kmsg.DescribeGroupsResponse:
		for _, d := range r.Groups {
			operations, code = d.AuthorizedOperations, d.ErrorCode
		}
	}
	if err == nil {
		err = Failure(code, nil)
	}
	return Operations(operations), err
}
