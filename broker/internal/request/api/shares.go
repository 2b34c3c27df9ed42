package api

import (
	"context"
	"strconv"
	"strings"

	"weir/broker/internal/coordinator"
	sharestate "weir/broker/internal/coordinator/share"
	"weir/controller"
	"weir/protocol"
)

// ShareState is the share coordinator. Do, Partitions and Wait are about the part of it that runs
// on this broker; coordinator.Runtime implements them.
type ShareState interface {
	// Do runs an operation in a partition of __share_group_state. It calls done once, possibly
	// before it returns.
	Do(partition int32, op coordinator.Operation[*sharestate.Machine], done coordinator.Done)
	// Partitions returns the partitions that this broker coordinates, loaded or not.
	Partitions() []int32
	// Wait returns when the partition has loaded or is no longer coordinated here, or with an error
	// when ctx is done.
	Wait(ctx context.Context, partition int32) error
	// Summarize asks the share coordinator, on whatever broker it is, for the progress of a share
	// partition.
	Summarize(k *sharestate.Key, done func(*sharestate.Summary))
	// LatestOffset asks the leader of a partition for the end of its log.
	LatestOffset(topic string, partition int32, done func(offset int64, code protocol.Code))
}

// ShareTopic holds the state of share partitions.
const ShareTopic = "__share_group_state"

// SharePartition returns the partition of __share_group_state for a share partition.
func (s *Server) SharePartition(k *sharestate.Key) int32 {
	return s.shareKeyPartition(k.Group + ":" + k.Topic.String() + ":" + strconv.Itoa(int(k.Partition)))
}

func (s *Server) shareKeyPartition(key string) int32 {
	return keyPartition(key, s.coordinatorPartitions(ShareTopic,
		"share.coordinator.state.topic.num.partitions"))
}

// isShareKey reports whether a key of FindCoordinator has the form group:topic id:partition.
func isShareKey(key string) bool {
	head, number, ok := cutLast(key)
	group, topic, ok2 := cutLast(head)
	if _, err := strconv.ParseInt(number, 10, 32); !ok || !ok2 || err != nil ||
		strings.TrimSpace(group) == "" {
		return false
	}
	_, err := protocol.ParseUUID(topic)
	return err == nil
}

func cutLast(s string) (head, tail string, ok bool) {
	i := strings.LastIndexByte(s, ':')
	if i < 0 {
		return "", s, false
	}
	return s[:i], s[i+1:], true
}

// CreateInternal creates an internal topic, unless it exists. It returns when the image has the
// topic, or after a second.
func (s *Server) CreateInternal(topic string) { s.created.create(s, []string{topic}, nil, nil) }

// servesShares reports whether share groups are enabled.
func (s *Server) servesShares() bool { return s.Image().Feature(controller.ShareVersion) >= 1 }
