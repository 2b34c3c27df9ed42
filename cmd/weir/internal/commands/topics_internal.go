package commands

import (
	"context"
	"errors"
	"fmt"

	"weir/client/peek"
	"weir/internal/text/doubt"
)

// guardInternal rejects a change of internal topics, also in a dry run, unless the user has allowed it.
// consequence returns what the change does to a topic, or "" if it is rejected in any case.
func (s *Session) guardInternal(ctx context.Context, consequence func(peek.InternalTopic) string, names ...string) error {
	if s.AllowInternal {
		return nil
	}
	var doubts []error
	for _, t := range peek.FindInternalTopics(ctx, s.Client, distinct(names)...) {
		if text := consequence(t); text != "" {
			doubts = append(doubts, doubt.New(fmt.Sprintf("nothing was changed, because topic %s at %s stores %s: %s", t.Name,
				s.Server, t.Stores, text), doubt.Choice{To: "accept that", Flag: "--allow-internal"}))
		}
	}
	return errors.Join(doubts...)
}

func ifDeleted(t peek.InternalTopic) string { return t.Deleted }
func ifGrown(t peek.InternalTopic) string   { return t.Grown }

// ifTrimmed does not offer the flag for the coordinators' topics, which can never be trimmed.
func ifTrimmed(t peek.InternalTopic) string {
	if t.IsBrokers {
		return ""
	}
	return t.Deleted
}
