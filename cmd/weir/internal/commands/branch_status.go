package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"weir/client"
	"weir/config"
	"weir/internal/text/quantity"
	"weir/protocol"
)

// branchStatus is the progress of copying another cluster.
type branchStatus struct {
	Source   string         `json:"source,omitempty"`
	Topics   []*copiedTopic `json:"topics"`
	Problems []string       `json:"problems,omitempty"` // of the whole cluster
}

type copiedTopic struct {
	Name  string `json:"name"`
	State string `json:"state"`
	// Lag is nil unless all partitions have just been compared with the source.
	Lag     *int64 `json:"lag"`
	Problem string `json:"problem,omitempty"`
}

// The states of a copiedTopic, in addition to the values of config.FollowState.
const (
	copyMissing  = "not-copied"
	copyStalled  = "stalled"
	copyDetached = "detached"
	copyUnknown  = "unknown"
)

// BranchStatus prints the progress of copying the topics that match pattern, or all if it is nil. It
// then returns an error if anything cannot be copied or is unknown.
func (s *Session) BranchStatus(ctx context.Context, pattern *regexp.Regexp) error {
	var b branchStatus
	mirrors, err := s.Mirrors(ctx)
	if err != nil {
		b.Problems = append(b.Problems, "cannot check for topics and group offsets that are not copied: "+err.Error())
	}
	inSource := map[string]string{}
	for _, m := range mirrors {
		b.Source = cmp.Or(b.Source, m.Source)
		maps.Copy(inSource, m.Topics)
		if m.Problem != "" {
			b.Problems = append(b.Problems, m.Problem)
		}
	}
	if err == nil && b.Source == "" {
		b.Problems = []string{"the cluster does not follow another one: " + config.Follow +
			" is not set, or a detach has cleared it. For a branch with --copy, " + s.commandLine("topics") + " shows the progress"}
	}
	here, err := s.listTopics(ctx)
	if err != nil {
		return err
	}
	s.WarnIfTopicsHidden(ctx, "listed")
	if pattern != nil {
		maps.DeleteFunc(here, func(name string, _ kadm.TopicDetail) bool { return !pattern.MatchString(name) })
		maps.DeleteFunc(inSource, func(name, _ string) bool { return !pattern.MatchString(name) })
	}
	if b.Topics, err = s.copiedTopics(ctx, here, inSource); err != nil {
		return err
	}
	if len(b.Topics) == 0 && len(b.Problems) == 0 {
		b.Problems = []string{"no matching topic follows another cluster"}
	}
	return s.printBranchStatus(b)
}

// copiedTopics returns the topics that follow the source or should, sorted by name. inSource is
// status.Mirror.Topics.
func (s *Session) copiedTopics(
	ctx context.Context, here kadm.TopicDetails, inSource map[string]string,
) ([]*copiedTopic, error) {
	rows := map[string]*copiedTopic{}
	for name, problem := range inSource {
		rows[name] = &copiedTopic{Name: name, State: copyMissing, Problem: cmp.Or(problem, "the topic is not created yet")}
	}
	following := kadm.TopicDetails{}
	for d := range s.DescribeEach(ctx, client.TopicResource, here.Names()) {
		problem, isInSource := inSource[d.Name]
		i := slices.IndexFunc(d.Entries, func(e client.ConfigEntry) bool {
			return e.Name == config.FollowState && e.Value != nil
		})
		switch {
		case client.Is(d.Err, protocol.UnknownTopicOrPartition):
		case client.IsDenied(d.Err):
			rows[d.Name] = &copiedTopic{Name: d.Name, State: copyUnknown, Problem: "the user lacks DescribeConfigs on the topic"}
		case d.Err != nil:
			return nil, fmt.Errorf("cannot read the configs of topic %s: %w", d.Name, d.Err)
		case i >= 0 && problem != "":
			rows[d.Name].State = copyStalled
		case i >= 0:
			rows[d.Name] = &copiedTopic{Name: d.Name, State: d.Entries[i].Text()}
			following[d.Name] = here[d.Name]
		case isInSource && problem == "":
			rows[d.Name] = &copiedTopic{Name: d.Name, State: copyDetached}
		}
	}
	sourceEnds, ends := s.bothEnds(ctx, following)
	for name, t := range following {
		rows[name].measure(len(t.Partitions), sourceEnds, ends)
	}
	sorted := slices.AppendSeq([]*copiedTopic{}, maps.Values(rows))
	slices.SortFunc(sorted, func(a, b *copiedTopic) int { return cmp.Compare(a.Name, b.Name) })
	return sorted, ctx.Err()
}

// bothEnds returns the end offsets in the source and here, without those that do not arrive in time.
func (s *Session) bothEnds(
	ctx context.Context, topics kadm.TopicDetails,
) (sourceEnds map[client.TopicPartition]client.SourceEnd, ends kadm.ListedOffsets) {
	var partitions []client.TopicPartition
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if p.Leader >= 0 {
			partitions = append(partitions, client.TopicPartition{Topic: p.Topic, Partition: p.Partition})
		}
	})
	if len(partitions) == 0 {
		return nil, nil
	}
	readEnds := func() {
		limited, cancel := context.WithTimeout(ctx, s.timeout)
		defer cancel()
		_, ends, _ = s.FirstAndNext(limited, topics) // measure reports what is missing
	}
	readEnds() // a request that waits for the source blocks later ones on its connection
	limited, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	sourceEnds, err := s.SourceEnds(limited, partitions)
	if err == nil {
		readEnds() // so that records which were produced meanwhile do not count as lag
	}
	return sourceEnds, ends
}

// measure sets the lag, or the problem of the first partition that has one. An end offset that comes with
// an error code is stale, and so is not used.
func (t *copiedTopic) measure(
	partitions int, sourceEnds map[client.TopicPartition]client.SourceEnd, ends kadm.ListedOffsets,
) {
	var lag int64
	for p := range int32(partitions) {
		end := known(ends, t.Name, p)
		source, ok := sourceEnds[client.TopicPartition{Topic: t.Name, Partition: p}]
		switch {
		case end < 0:
			t.State, t.Problem = copyUnknown, "its leader is offline or unreachable"
		case !ok:
			t.State, t.Problem = copyUnknown, "the request for the source's end offset timed out"
		case source.Code != protocol.None:
			t.State, t.Problem = copyStalled, protocol.ExplainSource(source.Code)
		default:
			lag += max(0, source.Offset-end)
			continue
		}
		t.Problem = fmt.Sprintf("partition %d: %s", p, t.Problem)
		return
	}
	t.Lag = &lag
}

func (s *Session) printBranchStatus(b branchStatus) error {
	t := table{title: s.Server + ": " + quantity.Of(len(b.Topics), "topic") + " from " + cmp.Or(b.Source, "another cluster"),
		columns: []string{"TOPIC", "STATE", "LAG", "PROBLEM"}, values: b,
		bad: func(row []string) bool { return row[3] != "" }}
	failed := 0
	for _, r := range b.Topics {
		lag := "unknown"
		if r.Lag != nil {
			lag = offsetText(*r.Lag)
		} else if r.State == copyDetached {
			lag = "-"
		}
		if r.Problem != "" {
			failed++
		}
		t.rows = append(t.rows, []string{r.Name, r.State, lag, r.Problem})
	}
	err := s.print(t)
	if len(b.Problems) > 0 {
		return errors.Join(err, errors.New(escapeHidden(strings.Join(b.Problems, "; "))))
	}
	if failed > 0 {
		return errors.Join(err, errors.New("there is a problem with "+quantity.Of(failed, "topic")))
	}
	return err
}
