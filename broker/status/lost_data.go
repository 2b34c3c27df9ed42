package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/protocol"
)

// Emptied are partitions of a topic that lost.data.policy=continue has resumed without their records.
type Emptied struct {
	TopicID string `json:"topicId"`
	// Topic is empty in a Survey, and if the user may not describe the topic.
	Topic      string    `json:"topic,omitempty"`
	Partitions []int32   `json:"partitions"`
	At         time.Time `json:"at"`               // of the latest one
	Partly     bool      `json:"partly,omitempty"` // they have continued from a shorter replica
}

// addLostData adds what lost.data.policy=continue has done. Names come only from metadata, which ACLs
// and proxies filter.
func (s *Cluster) addLostData(survey *Survey, meta *kmsg.MetadataResponse) {
	if survey == nil {
		return
	}
	names := map[string]string{}
	for _, t := range meta.Topics {
		names[protocol.UUID(t.TopicID).String()] = *cmp.Or(t.Topic, new(""))
	}
	for _, e := range survey.Emptied {
		e.Topic = names[e.TopicID]
		s.Emptied = append(s.Emptied, e)
	}
	slices.SortStableFunc(s.Emptied, func(a, b Emptied) int { return strings.Compare(a.Topic, b.Topic) })
	s.SetAside = map[int32][]string{}
	for id, report := range survey.Nodes {
		if report != nil && len(report.SetAside) > 0 {
			s.SetAside[id] = report.SetAside
		}
	}
}

func (s *Cluster) lostDataNotes() []string {
	notes := append(s.emptiedNote(false, "restarted empty"), s.emptiedNote(true, "continued from a shorter replica")...)
	for _, id := range slices.Sorted(maps.Keys(s.SetAside)) {
		notes = append(notes, fmt.Sprintf("Node %d has set-aside cluster data in %s.", id, strings.Join(s.SetAside[id], ", ")))
	}
	if len(notes) > 0 {
		notes = append(notes, "That was done by lost.data.policy=continue. To get the data back or free its space, "+
			"see docs/lost-data.md.")
	}
	return notes
}

// emptiedNote returns at most one note.
func (s *Cluster) emptiedNote(partly bool, what string) []string {
	const maxTopics = 10
	var parts []string
	var latest time.Time
	others := 0
	for _, e := range s.Emptied {
		if e.Partly != partly {
			continue
		}
		if e.At.After(latest) {
			latest = e.At
		}
		if e.Topic == "" || len(parts) == maxTopics {
			others += len(e.Partitions)
		} else {
			parts = append(parts, fmt.Sprintf("%d of %s", len(e.Partitions), e.Topic))
		}
	}
	if others > 0 {
		parts = append(parts, fmt.Sprintf("%d of unlisted topics", others))
	}
	if len(parts) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Partitions that %s, most recently at %s: %s.", what, latest.Format(time.RFC3339),
		strings.Join(parts, ", "))}
}
