package commands

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/peek"
	"weir/internal/text/quantity"
)

// Reset says where a group goes on reading. One of To, Since and By is set.
type Reset struct {
	Group      string
	Topics     []string // those that the group has read if there are none
	Partitions []int32  // all if there are none
	To         string   // an offset for parseOffset
	Since      time.Time
	By         *int64 // the difference to the present offset
	Yes        bool   // do not ask
}

// offsetChange is the change of a committed offset. Old is nil if there is none yet. New is nil if
// the partition stays without an offset.
type offsetChange struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Old       *int64 `json:"old"`
	New       *int64 `json:"new"`
	Lag       int64  `json:"lag"` // after the change
}

// ResetGroup changes the offsets of a group. It first shows the changes, and asks the user.
func (s *Session) ResetGroup(ctx context.Context, r Reset) error {
	group, exists, err := s.Client.FindGroup(ctx, r.Group)
	if err != nil {
		return s.denied(err, "Describe on group "+r.Group)
	}
	if exists && hasMembers(group) {
		return fmt.Errorf("group %s at %s has active members: stop them first, because they would overwrite "+
			"the new offsets",
			r.Group, s.Server)
	}
	var committed map[client.TopicPartition]int64
	if exists || !s.DryRun { // the first request for offsets creates __consumer_offsets
		if committed, err = s.OffsetsOf(ctx, client.Group{ID: r.Group, Type: group.Type}); err != nil {
			return s.denied(err, "Describe on group "+r.Group)
		}
	}
	if len(r.Topics) == 0 {
		for _, p := range client.SortedPartitions(committed) {
			r.Topics = append(r.Topics, p.Topic)
		}
		r.Topics = slices.Compact(r.Topics)
	}
	if len(r.Topics) == 0 {
		return fmt.Errorf("group %s at %s has no committed offsets: specify the topics that it "+
			"will consume", r.Group, s.Server)
	}
	changes, err := s.offsetChanges(ctx, r, committed)
	if err != nil {
		return err
	}
	return s.changeOffsets(ctx, group, r, changes)
}

// offsetChanges returns the changes in the topics of r.
func (s *Session) offsetChanges(ctx context.Context, r Reset, committed map[client.TopicPartition]int64) ([]offsetChange, error) {
	var partitions []client.TopicPartition
	for i, topic := range r.Topics {
		if slices.Contains(r.Topics[:i], topic) {
			continue // brokers reject a request that has a partition twice
		}
		_, indexes, err := s.partitionsOf(ctx, topic, r.Partitions)
		if err != nil {
			return nil, err
		}
		for _, index := range indexes {
			partitions = append(partitions, client.TopicPartition{Topic: topic, Partition: index})
		}
	}
	to := peek.ResetTarget{Since: r.Since, By: r.By}
	if r.To != "" {
		var err error
		if to.Offset, err = parseOffset(r.To); err != nil {
			return nil, fmt.Errorf("--to: %w; to shift by a number of records, use --by", err)
		}
		if to.Offset == endOffset {
			to.Offset = math.MaxInt64
		}
	}
	plan, err := peek.PlanReset(ctx, s.Client, partitions, committed, to, s.timeout)
	changes := make([]offsetChange, len(plan))
	for i, c := range plan {
		changes[i] = offsetChange{Topic: c.Topic, Partition: c.Partition}
		if c.Before >= 0 {
			changes[i].Old = &c.Before
		}
		if c.After >= 0 {
			changes[i].New, changes[i].Lag = &c.After, c.End-c.After
		}
	}
	return changes, err
}

// changeOffsets prints the changes, and makes them if the user agrees.
func (s *Session) changeOffsets(ctx context.Context, group client.Group, r Reset, changes []offsetChange) error {
	offsets := map[client.TopicPartition]int64{}
	t := table{columns: []string{"TOPIC", "PARTITION", "OLD OFFSET", "NEW OFFSET", "NEW LAG"}}
	for _, c := range changes {
		old := offsetOrNone(c.Old)
		next := offsetOrNone(c.New)
		lag := ""
		if c.New != nil {
			lag = strconv.FormatInt(c.Lag, 10)
		}
		if old != next {
			offsets[client.TopicPartition{Topic: c.Topic, Partition: c.Partition}] = *c.New
		}
		t.rows = append(t.rows, []string{c.Topic, strconv.Itoa(int(c.Partition)), old, next, lag})
	}
	name := "group " + r.Group
	if group.ID == "" {
		name = "new " + name
	}
	t.title = fmt.Sprintf("%s: %s, %s to change", s.Server, name, quantity.Of(len(offsets), "offset"))
	if s.DryRun {
		if err := s.checkReset(ctx, group, r); err != nil {
			return fmt.Errorf("group %s at %s would not be changed: %w", r.Group, s.Server, s.deniedReset(err, r))
		}
		t.title = fmt.Sprintf("%s: %s, %s would be changed", s.Server, name, quantity.Of(len(offsets), "offset"))
		t.values = s.markDryRun(map[string]any{"name": r.Group, "changed": false, "partitions": changes})
		return s.print(t)
	}
	if !s.JSON {
		if err := s.print(t); err != nil {
			return err
		}
	}
	agreed := len(offsets) > 0 && (r.Yes || s.askUser(ctx, "Reset the offsets?"))
	if agreed {
		if err := s.ResetOffsets(ctx, client.Group{ID: r.Group, Type: group.Type}, offsets); err != nil {
			// Each partition is committed or rejected by itself.
			return fmt.Errorf("cannot reset all offsets of group %s at %s (%s shows them): %w", r.Group,
				s.Server, s.commandLine("groups", r.Group), s.deniedReset(err, r))
		}
	}
	if agreed || s.JSON {
		result := map[string]any{"name": r.Group, "changed": agreed, "partitions": changes}
		if err := s.done(result, "%s: group %s changed", s.Server, r.Group); err != nil {
			return err
		}
	}
	if len(offsets) > 0 && !agreed {
		return errors.New("nothing was changed: to skip the confirmation, add --yes")
	}
	return nil
}

// checkReset returns the error that a commit would get.
func (s *Session) checkReset(ctx context.Context, group client.Group, r Reset) (err error) {
	if group.ID != "" {
		err = s.checkGroup(ctx, group, kmsg.ACLOperationRead)
	} else {
		err = s.CheckGroupRead(ctx, r.Group)
	}
	for i := 0; i < len(r.Topics) && err == nil; i++ {
		err = s.checkTopic(ctx, r.Topics[i], kmsg.ACLOperationRead)
	}
	return err
}

func (s *Session) deniedReset(err error, r Reset) error {
	return s.deniedChange(err, "Read on group "+r.Group+" and on "+describeTopics(r.Topics))
}

func offsetOrNone(offset *int64) string {
	if offset == nil {
		return "none"
	}
	return strconv.FormatInt(*offset, 10)
}

// askUser asks a question on the terminal. The answer is no if there is no terminal.
func (s *Session) askUser(ctx context.Context, question string) bool {
	if s.JSON || !Terminal(s.In) {
		return false
	}
	fmt.Fprintf(s.Err, "\n%s [y/N] ", escapeHidden(question))
	answer := make(chan string, 1)
	go func() {
		line, _ := bufio.NewReader(s.In).ReadString('\n')
		answer <- line
	}()
	select {
	case line := <-answer:
		return slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(line)))
	case <-ctx.Done():
		return false
	}
}
