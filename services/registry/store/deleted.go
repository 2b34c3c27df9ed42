package store

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client/recreated"
)

func isUnknownTopic(err error) bool {
	return errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.InconsistentTopicID) ||
		errors.Is(err, kerr.UnknownTopicOrPartition)
}

// suspectTopic makes watchTopic and the next change check whether the topic was deleted. The reader
// cannot do that itself, because a change waits for it while it holds s.writing.
func (s *Store) suspectTopic() {
	s.hasLost.Store(true)
	select {
	case s.suspicion <- struct{}{}:
	default:
	}
}

// watchTopic reads the new topic when someone else has created it. While there is none, requests see
// the old state, which is the only copy of the schemas.
func (s *Store) watchTopic(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-s.suspicion:
		case <-retry:
		case <-ctx.Done():
			return
		}
		limited, cancel := context.WithTimeout(ctx, writeWithin)
		s.writing.Lock()
		replaced, _ := s.topicID.Check(limited, s.client, s.Topic)
		if len(replaced) > 0 {
			s.dropDeletedTopic()
		}
		isDue := s.isTopicGone && (len(replaced) > 0 || retry != nil)
		if retry = nil; isDue && s.beginTopic(limited) != nil {
			retry = time.After(recreated.Interval)
		}
		s.writing.Unlock()
		cancel()
	}
}

// dropDeletedTopic is dropTopic with a warning. The caller holds s.writing.
func (s *Store) dropDeletedTopic() {
	if !s.isTopicGone {
		text := "the schema registry's topic was deleted; register its schemas again"
		if s.hasKeys {
			text = "the topic of the encryption keys was deleted; existing records can no longer be decrypted"
		}
		s.Log.Warn(text, "topic", s.Topic)
		s.dropTopic()
	}
}
