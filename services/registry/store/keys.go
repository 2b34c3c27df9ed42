package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"weir/protocol"
	"weir/services/registry"
)

// Keys returns the store of the encryption keys, once it has all records that their topic has now. The first call opens
// that topic, so a registry whose clients do not encrypt needs neither the topic nor permissions for it.
//
// Both stores have the same leader. The topic has Confluent's format, whose registry skips the leader's checkpoints.
func (s *Store) Keys(ctx context.Context) (registry.Store, error) {
	ctx, cancel := context.WithTimeout(ctx, writeWithin)
	defer cancel()
	keys, err := s.openKeys(ctx)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		err = fmt.Errorf("%w Give the registry's Kafka user all permissions on that topic", err)
	}
	if err != nil {
		return nil, err
	}
	keys.writing.Lock()
	defer keys.writing.Unlock()
	return keys, keys.catchUp(ctx)
}

func (s *Store) openKeys(ctx context.Context) (*Store, error) {
	s.opening.Lock()
	defer s.opening.Unlock()
	if s.keys != nil || s.running.Err() != nil {
		return s.keys, s.running.Err()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.running, cancel)() // Close waits for this call
	c := s.Config
	c.Topic, c.hasKeys = cmp.Or(c.KeyTopic, protocol.KeyTopic), true
	keys, err := openTopic(ctx, c)
	if err != nil {
		return nil, err
	}
	keys.election, s.keys = s.election, keys
	return keys, nil
}
