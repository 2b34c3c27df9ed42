package registry

import (
	"context"
	"sync"

	"weir/schema/state"
)

// memory is a Store without a topic.
type memory struct {
	mu     sync.Mutex
	state  *state.State
	leader string
}

func (m *memory) Read(look func(*state.State)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	look(m.state)
}

func (m *memory) Change(
	_ context.Context, decide func(*state.State) ([]state.Record, error),
) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	records, err := decide(m.state)
	if err != nil {
		return err
	}
	for _, r := range records {
		if err := m.state.Apply(r); err != nil {
			return err
		}
	}
	return nil
}

func (m *memory) Leader(context.Context) (string, error) { return m.leader, nil }
