package commands

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"weir/client"
	"weir/internal/report/findings"
	"weir/internal/text/quantity"
)

// topicRow is a topic in the list.
type topicRow struct {
	Name       string `json:"name"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Offsets    int64  `json:"records"` // -1 unless all are known. Scripts and fixtures depend on the name
	Problem    string `json:"problem,omitempty"`
	overrides
	// Older says where the older records lie, if the topic belongs to a branch.
	Older *client.Older `json:"older,omitempty"`

	count offsetCount
}

// ShowTopics prints all topics, or the topic that the arguments name. Other tools have the
// sub-commands list, ls and describe, so people type them here too. A topic with such a name is
// shown like any other.
func (s *Session) ShowTopics(ctx context.Context, args []string) error {
	name, err := pickName(args, func(name string) bool {
		_, err := s.find(ctx, name)
		return err == nil
	})
	if err != nil {
		return err
	}
	if name == "" {
		return s.Topics(ctx)
	}
	return s.Topic(ctx, name)
}

// pickName returns the name in the arguments, or "" if they ask for a list. exists reports whether
// the cluster has something with a name.
func pickName(args []string, exists func(string) bool) (string, error) {
	switch {
	case len(args) == 0:
		return "", nil
	case len(args) == 2 && args[0] == "describe":
		return args[1], nil
	case len(args) > 1:
		return "", fmt.Errorf("expected a command or one name, not %q", strings.Join(args, " "))
	case (args[0] == "list" || args[0] == "ls") && !exists(args[0]):
		return "", nil
	}
	return args[0], nil
}

// Topics prints all topics but the internal ones.
func (s *Session) Topics(ctx context.Context) error {
	topics, err := s.listTopics(ctx)
	if err != nil {
		return err
	}
	s.WarnIfTopicsHidden(ctx, "listed")
	starts, ends, err := s.Client.FirstAndNext(ctx, topics)
	if err != nil {
		return err
	}
	older := s.Client.OlderRecords(ctx, topics.Names())
	var configs map[string]overrides
	var unread error
	if s.JSON {
		configs, unread = s.readOverrides(ctx, topics.Names()...)
	}
	rows := []topicRow{}
	for _, t := range topics.Sorted() {
		r := topicRow{Name: t.Topic, Partitions: len(t.Partitions), Replicas: t.Partitions.NumReplicas(),
			Problem: client.Problem(t.Partitions), overrides: configs[t.Topic]}
		r.count = countOffsets(t, starts, ends)
		if r.Offsets = r.count.sum; r.count.unknown > 0 {
			r.Offsets, r.Problem = -1, cmp.Or(r.Problem, quantity.Of(r.count.unknown, "partition")+" with unknown offsets")
		}
		if o, ok := older[t.Topic]; ok {
			r.Older = &o
		}
		rows = append(rows, r)
	}
	if client.HasOffline(topics.Sorted()...) {
		defer s.warnOffline(ctx)
	}
	t := table{title: s.Server + ": " + quantity.Of(len(rows), "topic"), columns: []string{"TOPIC", "PARTITIONS", "REPLICAS",
		"OFFSETS", "PROBLEM"},
		values: rows, bad: func(row []string) bool { return row[4] != "" }}
	if len(older) > 0 {
		t.columns = append(t.columns, "OLDER RECORDS")
	}
	for _, r := range rows {
		row := []string{r.Name, strconv.Itoa(r.Partitions), strconv.Itoa(r.Replicas), r.count.String(), r.Problem}
		if r.Older != nil {
			row = append(row, r.Older.String())
		}
		t.rows = append(t.rows, row)
	}
	if topics.Has(client.DefaultSchemaTopic) && Terminal(s.Out) {
		t.footer = "\nThe schema registry stores its schemas in " + client.DefaultSchemaTopic + ".\n"
	}
	return errors.Join(s.print(t), unread)
}

// offsetCount is the number of offsets in a topic. Compaction and transactions leave fewer records.
type offsetCount struct {
	sum     int64
	unknown int // partitions that the sum lacks
}

func countOffsets(t kadm.TopicDetail, starts, ends kadm.ListedOffsets) (c offsetCount) {
	for p := range t.Partitions {
		if first, next := known(starts, t.Topic, p), known(ends, t.Topic, p); first >= 0 && next >= 0 {
			c.sum += max(0, next-first)
		} else {
			c.unknown++
		}
	}
	return c
}

func (c offsetCount) String() string { return client.FormatLag(c.sum, c.unknown == 0, offsetText) }

// known returns an offset, or -1 if it is not known.
func known(all kadm.ListedOffsets, topic string, partition int32) int64 {
	if o, ok := all.Lookup(topic, partition); ok && o.Err == nil {
		return o.Offset
	}
	return -1
}

func offsetText(offset int64) string {
	if offset < 0 {
		return "unknown"
	}
	return strconv.FormatInt(offset, 10)
}

// partitionRow is a partition of a topic.
type partitionRow struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	InSync    []int32 `json:"inSync"`
	First     int64   `json:"first"` // -1 if it is not known
	Next      int64   `json:"next"`
}

// Topic prints the partitions and the findings of a topic.
func (s *Session) Topic(ctx context.Context, name string) error {
	topic, err := s.find(ctx, name)
	if err != nil {
		return err
	}
	starts, ends, err := s.Client.FirstAndNext(ctx, kadm.TopicDetails{name: topic})
	if err != nil {
		return err
	}
	if client.HasOffline(topic) {
		defer s.warnOffline(ctx)
	}
	rows := []partitionRow{}
	t := table{columns: []string{"PARTITION", "LEADER", "REPLICAS", "IN SYNC", "FIRST OFFSET", "NEXT OFFSET"},
		title: fmt.Sprintf("%s: topic %s, %s", s.Server, name, quantity.Of(len(topic.Partitions), "partition"))}
	for _, p := range topic.Partitions.Sorted() {
		first := known(starts, name, p.Partition)
		next := known(ends, name, p.Partition)
		slices.Sort(p.ISR)
		rows = append(rows, partitionRow{
			Partition: p.Partition,
			Leader:    p.Leader,
			Replicas:  p.Replicas,
			InSync:    p.ISR,
			First:     first,
			Next:      next,
		})
		leader := strconv.Itoa(int(p.Leader))
		if p.Leader < 0 {
			leader = "none"
			s.warn("partition %d: %v", p.Partition, client.WhyOffline(p))
		}
		t.rows = append(t.rows, []string{strconv.Itoa(int(p.Partition)), leader, ids(p.Replicas), ids(p.ISR),
			offsetText(first), offsetText(next)})
	}
	values := map[string]any{"name": name, "partitions": rows}
	if o, ok := s.Client.OlderRecords(ctx, []string{name})[name]; ok {
		values["older"] = o
		t.title += fmt.Sprintf(", remote records %s", o)
	}
	var unread error
	if s.JSON {
		var configs map[string]overrides
		configs, unread = s.readOverrides(ctx, name)
		if values["config"] = configs[name].Config; configs[name].Config == nil {
			values["configError"] = configs[name].ConfigError
		}
	}
	s.addFindings(ctx, &t, values, func(r findings.Report) []findings.Finding {
		return slices.DeleteFunc(r.All, func(f findings.Finding) bool { return f.Topic != name })
	})
	if t.footer == "" {
		delete(values, "findings") // like older, it is only present if it has something to say
		delete(values, "facts")
	}
	t.values = values
	t.bad = func(row []string) bool {
		return row[1] == "none" || strings.Count(row[3], ",") < strings.Count(row[2], ",")
	}
	return errors.Join(s.print(t), unread)
}

func ids(all []int32) string {
	text := make([]string, len(all))
	for i, id := range all {
		text[i] = strconv.Itoa(int(id))
	}
	return strings.Join(text, ",")
}

// listTopics returns all topics but the internal ones. The client remembers for a moment that it
// has asked for a topic that does not exist, and lists that topic too.
func (s *Session) listTopics(ctx context.Context) (kadm.TopicDetails, error) {
	topics, err := s.admin.ListTopics(ctx)
	maps.DeleteFunc(topics, func(_ string, t kadm.TopicDetail) bool { return t.Err == kerr.UnknownTopicOrPartition })
	return topics, err
}

// find returns the metadata of a topic.
func (s *Session) find(ctx context.Context, name string) (kadm.TopicDetail, error) {
	topics, err := s.TopicMetadata(ctx, name)
	t := topics[name]
	if errors.Is(cmp.Or(err, t.Err), kerr.TopicAuthorizationFailed) {
		return t, s.lacks("Describe on topic " + name)
	}
	if err != nil {
		return t, err
	}
	if t.Err != nil || len(t.Partitions) == 0 {
		return t, s.noTopic(ctx, name)
	}
	return t, nil
}

// done prints what was done.
func (s *Session) done(values any, format string, a ...any) error {
	return s.print(table{title: fmt.Sprintf(format, a...), values: values})
}

// TopicNames returns the names of all topics that begin with a prefix, for completion.
func (s *Session) TopicNames(ctx context.Context, prefix string) []string {
	topics, err := s.listTopics(ctx)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(topics.Names(), func(name string) bool { return !strings.HasPrefix(name, prefix) })
}
