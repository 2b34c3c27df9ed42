package controller

import (
	"fmt"
	"slices"
	"strconv"

	"weir/protocol"
)

// HistoryConfig is the type of the resources that identify the history of the metadata (decision 0035).
// Like VoteConfig, earlier versions store them unread, and no request can read or change them.
const HistoryConfig int8 = 102

// A term's record replaces the one that is a multiple of keptTerms older, so a controller can write it
// before it has applied its log.
const (
	keptTerms     = 256
	termKey       = "term"
	termFormat    = "%d %x %d %d"
	recoveryName  = "recovery"
	producerIDKey = "producer.id"
	lastLossyKey  = "lossy"
	// The term of a recovery that has only replaced the voters, and the LastRecovery before it. A later term shows that
	// other recoveries have followed, also by an earlier version.
	lastLossyFormat = "%d %d %x"
)

// Mark identifies committed metadata. The zero value is in every history.
type Mark struct {
	Offset int64
	Term   int32
	ID     uint64 // of the term; 0 if a controller of an earlier version led it
}

// Term is the record with which an active controller begins.
type Term struct {
	Number int32
	ID     uint64 // random, and never 0
	// The last entry before the term.
	AfterOffset int64
	AfterTerm   int32
}

// Record returns the record that stores t.
func (t Term) Record() Record { return t.recordAs(strconv.Itoa(int(t.Number % keptTerms))) }

func (t Term) recordAs(name string) Record {
	value := fmt.Sprintf(termFormat, t.Number, t.ID, t.AfterOffset, t.AfterTerm)
	return &ConfigRecord{ResourceType: HistoryConfig, ResourceName: name, Name: termKey, Value: &value}
}

// TermOf returns the term that a record stores, if any.
func TermOf(rec Record) (Term, bool) {
	if c, ok := rec.(*ConfigRecord); ok && c.ResourceType == HistoryConfig && c.Name == termKey && c.Value != nil {
		return parseTerm(*c.Value)
	}
	return Term{}, false
}

func parseTerm(text string) (t Term, ok bool) {
	_, err := fmt.Sscanf(text, termFormat, &t.Number, &t.ID, &t.AfterOffset, &t.AfterTerm)
	return t, err == nil
}

// History is the known terms of one line of metadata, in any order.
type History []Term

// Refutes reports whether a mark is provably from another history. A mark that is merely newer is not.
func (h History) Refutes(m Mark) bool {
	return slices.ContainsFunc(h, func(t Term) bool {
		if m.Term < t.Number {
			return m.Term > t.AfterTerm || m.Offset > t.AfterOffset
		}
		return m.Offset <= t.AfterOffset || m.Term == t.Number && m.ID != t.ID
	})
}

// Reuses reports whether h has led the term of a mark a second time. Unlike Refutes, that also holds for
// entries that were never committed.
func (h History) Reuses(m Mark) bool {
	return slices.ContainsFunc(h, func(t Term) bool { return t.Number == m.Term && t.ID != m.ID })
}

// UpTo returns the terms that one of the marks proves to be committed.
func (h History) UpTo(marks []Mark) History {
	var newest int32
	for _, m := range marks {
		if !h.Refutes(m) {
			newest = max(newest, m.Term)
		}
	}
	return slices.DeleteFunc(slices.Clone(h), func(t Term) bool { return t.Number > newest })
}

// History returns the terms that the image has recorded.
func (m *configTable) History() (h History) {
	for r, c := range m.configs.entriesFrom(Resource{Type: HistoryConfig}) {
		if r.Type != HistoryConfig {
			break
		}
		if t, ok := parseTerm(c[termKey]); ok {
			h = append(h, t)
		}
	}
	return h
}

// Mark returns the mark of the image.
func (m *Image) Mark() Mark {
	mark := Mark{Offset: m.Offset, Term: m.Epoch}
	if t, _ := parseTerm(m.Config(HistoryConfig, strconv.Itoa(int(m.Epoch%keptTerms)))[termKey]); t.Number == m.Epoch {
		mark.ID = t.ID
	}
	return mark
}

// Lacks reports whether the image lacks the metadata of a mark. If the image has everything that was
// committed when the mark was read, the metadata has gone back in time.
func (m *Image) Lacks(mark Mark) bool {
	return mark.Offset > m.Offset || mark.Term > m.Epoch || m.History().Refutes(mark)
}

// RecoveryTerm returns the term with which the last recovery began, or 0. That recovery has skipped the
// epochs and producer ids of all marks with lower terms, in whichever history.
func (m *configTable) RecoveryTerm() int32 {
	t, _ := parseTerm(m.Config(HistoryConfig, recoveryName)[termKey])
	return t.Number
}

// LastRecovery describes the last recovery that may have lost records, for clients.
func (m *configTable) LastRecovery() protocol.LastRecovery {
	set := m.Config(HistoryConfig, recoveryName)
	t, _ := parseTerm(set[termKey])
	var term int32
	var lossy protocol.LastRecovery
	if _, err := fmt.Sscanf(set[lastLossyKey], lastLossyFormat, &term, &lossy.Number, &lossy.ID); err == nil && term == t.Number {
		return lossy
	}
	return protocol.LastRecovery{Number: lossy.Number + t.Number/RecoveryTerms - term/RecoveryTerms, ID: t.ID}
}

// RecoveredProducerID returns the first producer id after the last recovery, or 0. Logs may have seen
// higher epochs of the ids below it than the transaction coordinators remember.
func (m *configTable) RecoveredProducerID() int64 {
	id, _ := strconv.ParseInt(m.Config(HistoryConfig, recoveryName)[producerIDKey], 10, 64)
	return id
}

// RollbackError reports that the metadata has gone back in time. The node stops.
type RollbackError struct {
	Evidence string // such as "tiered storage was written with newer metadata"
}

func (e *RollbackError) Error() string {
	return "the cluster's metadata has gone back in time, as after a restore: " + e.Evidence + ". Nothing was deleted. " +
		`Stop all nodes, and run "weir cluster recover --restore" on one that has the controller role, while any others ` +
		`run "weir cluster recover --standby". If this is a copy of a live cluster, add --new-cluster to both (docs/operate/backup.md)`
}
