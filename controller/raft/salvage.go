package raft

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"weir/controller"
)

// Salvage is ReadCopy for metadata that may be damaged. The copy ends before the first lost entry. If the node
// has quarantined its metadata and has not received more since, Salvage reads that instead.
func Salvage(dir string, withImage bool) (Copy, error) {
	c, err := salvage(dir, snapshotsName, withImage)
	if err != nil || !c.Rejoining || c.Damage != "" {
		return c, err
	}
	strays, err := awaitDir(StrayPath(dir))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	for _, e := range slices.Backward(strays) { // their names begin with the time
		if !e.IsDir() {
			continue
		}
		old, err := salvage(filepath.Join(StrayPath(dir), e.Name()), "", withImage)
		if err != nil {
			return c, err
		}
		if old.Index == 0 && old.Damage == "" {
			continue // an interrupted write
		}
		if old.Compare(c) >= 0 {
			old.Rejoining, old.HighestTerm = true, max(old.HighestTerm, c.HighestTerm)
			return old, nil
		}
		break
	}
	return c, nil
}

func salvage(dir, snapshots string, withImage bool) (Copy, error) {
	var entries []*raft.Log
	s, err := readStateIn(dir, filepath.Join(dir, snapshots), func(l *raft.Log) { entries = append(entries, l) })
	if err != nil {
		return Copy{}, err
	}
	c := Copy{
		Index: int64(s.snapshot.Index), Term: int64(s.snapshot.Term), HighestTerm: int64(s.highestTerm()),
		Servers: serversOf(s.snapshot.Configuration.Servers), Rejoining: s.rejoining, Snapshot: s.snapshot.data,
		Synced: int64(s.durable.Index),
	}
	if loss := s.firstLoss(); loss != nil {
		c.Damage, c.Rejoining = loss.String(), true
	}
	intact := 0
	for intact < len(entries) && entries[intact].Index == s.snapshot.Index+uint64(intact)+1 {
		intact++
	}
	c.Fragments = entries[intact:]
	return c.withEntries(entries[:intact], withImage)
}

// Compare orders two copies of one history by Raft's rule.
func (c Copy) Compare(other Copy) int {
	return cmp.Or(cmp.Compare(c.Term, other.Term), cmp.Compare(c.Index, other.Index))
}

// Extend continues a copy that has its image with the Fragments of copies of the same history. An entry follows
// another if the same leader wrote both, if one log has both, or if the record of its term says so.
func (c Copy) Extend(others []Copy) (Copy, error) {
	var entries []*raft.Log
	index, term := uint64(c.Index), uint64(c.Term)
	for before := -1; before < len(entries); {
		before = len(entries)
		for _, other := range others {
			f := other.Fragments
			for i, l := range f {
				if l.Index == index+1 && (l.Term == term || i > 0 && f[i-1].Index == index && f[i-1].Term == term ||
					beginsTermAfter(f[i:], index, term)) {
					entries, index, term = append(entries, l), l.Index, l.Term
				}
			}
		}
	}
	return c.withEntries(entries, true)
}

func beginsTermAfter(entries []*raft.Log, index, term uint64) bool {
	for _, l := range entries {
		if t, isBatch := termIn(l); isBatch {
			return l.Term == entries[0].Term && t.ID != 0 && uint64(t.AfterOffset) == index && uint64(t.AfterTerm) == term
		}
	}
	return false
}

// termIn returns the term that an entry records, or the zero value. isBatch is false if machine.Apply would skip it.
func termIn(l *raft.Log) (t controller.Term, isBatch bool) {
	if l.Type != raft.LogCommand {
		return t, false
	}
	term, records, err := controller.DecodeBatch(l.Data)
	if err != nil || term != l.Term || len(records) == 0 {
		return t, false
	}
	t, _ = controller.TermOf(records[0])
	return t, true
}
