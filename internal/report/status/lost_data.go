package status

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/findings"
	"weir/protocol"
)

// Emptied are partitions of a topic that have continued without a lost directory.
type Emptied struct {
	TopicID string `json:"topicId"`
	// Topic is empty in a Survey, and if the user may not describe the topic.
	Topic      string    `json:"topic,omitempty"`
	Partitions []int32   `json:"partitions"`
	At         time.Time `json:"at"`               // of the latest one
	Partly     bool      `json:"partly,omitempty"` // they have continued from a shorter replica
}

// AutomaticRecovery is a recovery of a lost metadata quorum that no command has run.
type AutomaticRecovery struct {
	Number int32     `json:"number"` // counts them from 1
	At     time.Time `json:"at"`
	Nodes  []int32   `json:"nodes"` // that had lost their metadata
	// Partitions counts those that may have lost records.
	Partitions int `json:"partitions"`
	// OnlyVoters is set if no partition has lost records, so that the recovery has only replaced the voters.
	OnlyVoters bool `json:"onlyVoters,omitempty"`
	// Earlier is the last recovery that may have lost records, if this one has lost none.
	Earlier *AutomaticRecovery `json:"earlier,omitempty"`
}

// lossWarningTime is how long a loss or a recovery is a warning, as in the alert rules. Afterwards it is a notice: nothing
// can undo it, and a permanent warning would hide the next one.
const lossWarningTime = 24 * time.Hour

func (s *Cluster) addLostData(survey *Survey) {
	s.Emptied, s.AutomaticRecovery, s.VolumesAtRisk = slices.Clone(survey.Emptied), survey.AutomaticRecovery, survey.VolumesAtRisk
	s.SetAside, s.SetAsideBytes, s.Waiting = map[int32][]string{}, map[int32]int64{}, survey.Waiting
	for id, report := range survey.Nodes {
		if report != nil && len(report.SetAside) > 0 {
			if s.SetAside[id] = report.SetAside; report.SetAsideBytes != nil {
				s.SetAsideBytes[id] = *report.SetAsideBytes
			}
		}
	}
}

// NameEmptied sets the topics of s.Emptied. names must come from a Metadata response, which ACLs and proxies filter.
func NameEmptied(s *Cluster, names map[protocol.UUID]string) {
	for i := range s.Emptied {
		if id, err := protocol.ParseUUID(s.Emptied[i].TopicID); err == nil {
			s.Emptied[i].Topic = names[id]
		}
	}
	slices.SortStableFunc(s.Emptied, func(a, b Emptied) int { return strings.Compare(a.Topic, b.Topic) })
}

func (s *Cluster) nameEmptied(meta *kmsg.MetadataResponse) {
	names := map[protocol.UUID]string{}
	for _, t := range meta.Topics {
		names[t.TopicID] = *cmp.Or(t.Topic, new(""))
	}
	NameEmptied(s, names)
}

// ReadLostData returns a Cluster with only what a survey says about lost data. After an error, its topics have no names.
func ReadLostData(ctx context.Context, b Requester, survey *Survey) (*Cluster, error) {
	s := &Cluster{}
	if s.addLostData(survey); len(s.Emptied) == 0 {
		return s, nil
	}
	meta, err := call[*kmsg.MetadataResponse](ctx, b, &kmsg.MetadataRequest{Version: 12})
	if err == nil {
		s.nameEmptied(meta)
	}
	return s, err
}

// LostDataFindings returns the losses, the last automatic recovery, the set-aside data and the volumes at risk.
func LostDataFindings(s *Cluster, now time.Time) (all []findings.Finding) {
	add := func(name findings.Name, instance string, at time.Time, evidence, fix string) {
		f := findings.Finding{Name: name, Severity: findings.Warning, Instance: instance, Evidence: evidence, Fix: fix,
			FirstSeen: at, LastSeen: cmp.Or(at, now)}
		if now.Sub(f.LastSeen) >= lossWarningTime {
			f.Severity = findings.Notice
		}
		all = append(all, f)
	}
	if s.Waiting != "" {
		add(findings.AwaitedData, "", time.Time{}, "The cluster has no active controller, because voters have lost their data.",
			"The queried broker reports that "+s.Waiting+".")
	}
	const getBack = "If the old directories still exist, see docs/operate/lost-data.md to get the records back."
	const prevent = " To prevent this, keep all data directories on named volumes, without lost.data.policy=continue."
	for i, what := range []string{"restarted empty", "continued from a shorter replica"} {
		if note, latest := s.emptiedNote(i == 1, what); note != "" {
			add(findings.LostPartitions, what, latest, note, getBack+prevent)
		}
	}
	if r := s.AutomaticRecovery; r != nil {
		add(findings.AutomaticRecovery, "", r.At, fmt.Sprintf("The cluster recovered automatically at %s, because %s had lost the "+
			"metadata. Partitions that may have lost records: %d. Automatic recoveries so far: %d.",
			r.At.Format(time.RFC3339), nodeList(r.Nodes), r.Partitions, r.Number),
			"Check the last changes of topics, configs, ACLs and users: those that no surviving node had received are lost."+prevent)
		if r.OnlyVoters {
			all[len(all)-1].Severity = findings.Notice
		}
		if e := r.Earlier; e != nil {
			add(findings.AutomaticRecovery, "earlier", e.At, fmt.Sprintf("Partitions that may have lost records in the earlier "+
				"recovery at %s: %d.", e.At.Format(time.RFC3339), e.Partitions), getBack+prevent)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.SetAside)) {
		size := ""
		if n, ok := s.SetAsideBytes[id]; ok {
			size = fmt.Sprintf("%d bytes of ", n)
		}
		add(findings.SetAsideData, fmt.Sprint(id), time.Time{},
			fmt.Sprintf("Node %d has %sset-aside cluster data in %s.", id, size, strings.Join(s.SetAside[id], ", ")),
			"To get the data back, see docs/operate/lost-data.md. If you need none of it, remove it to free its space.")
	}
	for _, id := range slices.Sorted(maps.Keys(s.VolumesAtRisk)) {
		add(findings.ContinueOnVolumes, fmt.Sprint(id), time.Time{}, fmt.Sprintf("Node %d has lost.data.policy=continue, so the "+
			"cluster gives up the data in %s even if its volume is merely not mounted.", id, strings.Join(s.VolumesAtRisk[id], ", ")),
			"Remove lost.data.policy (WEIR_LOST_DATA_POLICY). To give up a single directory, set lost.data.directories "+
				"(WEIR_LOST_DATA_DIRECTORIES) to the id that messages name while the cluster waits for it.")
	}
	return all
}

func (s *Cluster) lostDataNotes() (notes []string) {
	var risks []string
	for _, f := range LostDataFindings(s, time.Time{}) { // notes have no severity
		if f.Name == findings.ContinueOnVolumes {
			risks = append(risks, f.Evidence+" "+f.Fix)
		} else if f.Name != findings.AwaitedData { // Warning has that
			notes = append(notes, f.Evidence)
		}
	}
	if len(notes) > 0 {
		notes = append(notes, "That was done by lost.data.policy, its default, or lost.data.directories. To get the data back or "+
			"free its space, see docs/operate/lost-data.md.")
	}
	return append(notes, risks...)
}

// emptiedNote returns "" if there are no such partitions.
func (s *Cluster) emptiedNote(partly bool, what string) (note string, latest time.Time) {
	const maxTopics = 10
	var parts []string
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
		return "", latest
	}
	return fmt.Sprintf("Partitions that %s, most recently at %s: %s.", what, latest.Format(time.RFC3339),
		strings.Join(parts, ", ")), latest
}
