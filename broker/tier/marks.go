package tier

import (
	"context"
	"fmt"
	"strings"

	"weir/controller"
)

// A mark is an empty object directly below the cluster's prefix, where earlier versions ignore it.
const (
	markPrefix = "mark-"
	markFormat = markPrefix + "%d-%d-%x-%s"
)

// savedMark is the newest metadata with which a broker may have changed objects.
type savedMark struct {
	controller.Mark
	// directory is one of the broker's log directories. It tells apart clusters with the same id.
	directory string
}

func (m savedMark) name() string { return fmt.Sprintf(markFormat, m.Term, m.Offset, m.ID, m.directory) }

// Marks returns the marks of the metadata with which brokers have used the bucket under this cluster's id.
// The Store need not be started.
func (s *Store) Marks(ctx context.Context) ([]controller.Mark, error) {
	saved, err := s.listMarks(ctx, s.clusterPrefix())
	var marks []controller.Mark
	for _, m := range saved {
		marks = append(marks, m.Mark)
	}
	return marks, err
}

func (s *Store) listMarks(ctx context.Context, cluster string) (marks []savedMark, err error) {
	entries, err := s.listEntries(ctx, cluster+markPrefix)
	for _, e := range entries {
		var m savedMark
		name := strings.TrimPrefix(e.Key, cluster)
		if _, err := fmt.Sscanf(name, markFormat, &m.Term, &m.Offset, &m.ID, &m.directory); err == nil {
			marks = append(marks, m)
		}
	}
	return marks, err
}
