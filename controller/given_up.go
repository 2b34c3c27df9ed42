package controller

import (
	"fmt"
	"slices"

	"weir/config"
)

// A silent member may merely be stopped, and returns with the same directories. So LostDirsConfig gives those up only
// for one state of the metadata, which the member's return ends:
//
//  1. The name of such a directory has the term and offset of the newest surviving metadata.
//  2. It stays valid after a recovery from that state, which excludes the member. Only another recovery can bring
//     the member back, and that makes the name void.

// SilentDirNames returns what LostDirsConfig must list to give up directories of a silent member, in a recovery from the
// metadata that ends with an entry.
func SilentDirNames(term, offset int64, ids ...string) (names []string) {
	for _, id := range ids {
		names = append(names, fmt.Sprintf("%s-at-%d-%d", id, term, offset))
	}
	return names
}

// lists reports whether LostDirsConfig has a directory's id, or its name in the last recovery.
func (m *Image) lists(s *config.Static, id string) bool {
	last, isRecovered := parseTerm(m.Config(HistoryConfig, recoveryName)[termKey])
	return isNamed(s, id) || isRecovered && AreGivenUp(s, SilentDirNames(int64(last.AfterTerm), last.AfterOffset, id))
}

// IsGivenUp reports whether LostDirsConfig gives up all of a node's directories, of which there is at least one.
func (m *Image) IsGivenUp(s *config.Static, node int32) bool {
	ids := m.ExpectedDirs(node, true)
	return len(ids) > 0 && !slices.ContainsFunc(ids, func(id string) bool { return !m.lists(s, id) })
}
