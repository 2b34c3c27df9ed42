package replica

import (
	"fmt"
	"strings"
)

// finishMerges completes the merges in a log directory whose log was complete when the broker
// stopped, and removes the incomplete logs.
func finishMerges(s Store) error {
	names, err := s.Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		if of, ok := strings.CutSuffix(name, mergingSuffix); ok && isLogName(of) {
			err = s.Remove(name)
		}
		if of, ok := strings.CutSuffix(name, mergedSuffix); ok && isLogName(of) {
			err = replaceByMerged(s, of)
		}
		if err != nil {
			return fmt.Errorf("complete the log %s: %w", name, err)
		}
	}
	return nil
}

func isLogName(name string) bool {
	_, ok := parseLogName(name)
	return ok
}
