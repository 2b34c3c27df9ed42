package store

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/schema/state"
)

// Reset reads the topic again, after the cluster has removed all topics and created those of a new
// beginning. If the topic is not among these, the state is empty, and the next change creates the
// topic. The ids of the earlier schemas stay readable.
func (s *Store) Reset(ctx context.Context) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.dropTopic()
	// The other client would remember for some time that the topic is missing.
	client, err := kgo.NewClient(s.Client...)
	if err != nil {
		return err
	}
	defer client.Close()
	metadata, err := kadm.NewClient(client).Metadata(ctx, s.Topic)
	if err != nil {
		return err
	}
	if errors.Is(metadata.Topics[s.Topic].Err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	return s.beginTopic(ctx)
}

// Reopen is like Reset, but creates a missing topic. Only then does this registry see what another
// one writes.
func (s *Store) Reopen(ctx context.Context) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.dropTopic()
	return s.beginTopic(ctx)
}

// dropTopic stops reading the topic, and empties the state. The caller holds s.writing.
func (s *Store) dropTopic() {
	s.isTopicGone = true
	s.writer = nil
	s.client.PurgeTopicsFromClient(s.Topic)
	s.mu.Lock()
	s.forget()
	s.state.ShowRetired()
	s.mu.Unlock()
}

// beginTopic reads a new topic, and creates it if it does not exist.
func (s *Store) beginTopic(ctx context.Context) error {
	if _, err := prepareTopic(ctx, &s.Config); err != nil {
		return err
	}
	s.topicID.Check(ctx, s.client, s.Topic) // notes the new id
	s.isTopicGone = false
	s.client.AddConsumePartitions(map[string]map[int32]kgo.Offset{
		s.Topic: {0: kgo.NewOffset().AtStart()},
	})
	return s.awaitEnd(ctx)
}

// forget begins with an empty state. The caller holds the lock of the state.
func (s *Store) forget() {
	s.state = state.NewAfter(s.state)
	s.next = 0
	s.isOld = false
}
