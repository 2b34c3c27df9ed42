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

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/client/peek"
	"weir/internal/report/findings"
	"weir/internal/report/grouphistory"
	"weir/internal/text/quantity"
)

// groupRow is a group in the list.
type groupRow struct {
	Name         string `json:"name"`
	State        string `json:"state"`
	Lag          int64  `json:"lag"` // records that the group has not read; with Err, a lower bound
	Err          string `json:"error,omitempty"`
	Problem      string `json:"problem,omitempty"`
	ProblemError string `json:"problemError,omitempty"` // why further problems are unknown
}

// ShowGroups prints all groups, or the group that the arguments name, as ShowTopics does for
// topics.
func (s *Session) ShowGroups(ctx context.Context, args []string) error {
	name, err := pickName(args, func(name string) bool {
		_, ok, err := s.Client.FindGroup(ctx, name)
		return err == nil && ok
	})
	if err != nil {
		return err
	}
	if name == "" {
		return s.Groups(ctx)
	}
	return s.Group(ctx, name)
}

// Groups prints all groups with their lag and their problems.
func (s *Session) Groups(ctx context.Context) error {
	groups, err := s.ListGroups(ctx, nil, nil)
	if err != nil {
		return plain(err)
	}
	s.warnIfHidden(ctx, "only groups on which the user has the Describe permission are listed")
	slices.SortFunc(groups, func(a, b client.Group) int { return strings.Compare(a.ID, b.ID) })
	lags, err := s.Client.GroupLags(ctx, groups)
	if err != nil {
		return err
	}
	offline, _ := s.OfflineCoordinators(ctx)
	t := table{title: s.Server + ": " + quantity.Of(len(groups), "group"), columns: []string{"GROUP", "STATE", "LAG"}}
	var report findings.Report
	var problemError string
	if len(groups) > 0 {
		if report, err = s.Client.FindingsAndFacts(ctx); err != nil && !errors.Is(err, client.ErrNoFindings) {
			problemError = err.Error()
			t.title += "; further problems are unknown: " + problemError
		}
	}
	rows := []groupRow{}
	var unread error
	for i, g := range groups {
		groupLag := &lags[i]
		r := groupRow{Name: g.ID, State: g.State, Lag: groupLag.Sum(), Problem: groupLag.Problem(g.ID, report), ProblemError: problemError}
		if groupLag.Err != nil {
			cause := s.denied(groupLag.Err, "Describe on group "+g.ID)
			r.Err = cause.Error()
			unread = cmp.Or(unread, fmt.Errorf("cannot read the offsets of group %s: %w", g.ID, cause))
		} else {
			r.Err = groupLag.Doubt()
		}
		if r.Err != "" {
			s.warn("the exact lag of group %s is unknown: %s", g.ID, r.Err)
		}
		rows = append(rows, r)
		lag := "unknown" // scripts need one word
		if groupLag.IsExact() || Terminal(s.Out) {
			lag = client.FormatLag(r.Lag, groupLag.IsExact(), offsetText)
		}
		s.addRow(&t, "group "+g.ID, r.Problem, r.Name, r.State, lag)
	}
	t.values = rows
	t.bad = func(row []string) bool { return row[1] == "Dead" || len(row) > 3 }
	err = errors.Join(s.print(t), unread)
	if len(offline) > 0 {
		err = errors.Join(err, fmt.Errorf("the list is incomplete: the groups in %s of __consumer_offsets are "+
			"missing, because they are offline and have %w", quantity.Of(len(offline), "partition"), client.ErrNoLeader))
	} else if err == nil && slices.ContainsFunc(lags, func(l client.GroupLag) bool { return l.Unknown > 0 }) {
		s.warnOffline(ctx)
	}
	return err
}

// memberRow is a member of a group.
type memberRow struct {
	ID         string             `json:"id"`
	InstanceID string             `json:"instanceId,omitempty"`
	ClientID   string             `json:"clientId"`
	Host       string             `json:"host"`
	Assigned   map[string][]int32 `json:"assigned"` // partitions by topic
}

var errNoGroup = errors.New("does not exist")

// findGroup returns a group that exists.
func (s *Session) findGroup(ctx context.Context, name string) (client.Group, error) {
	group, ok, err := s.Client.FindGroup(ctx, name)
	if err == nil && !ok {
		err = fmt.Errorf("group %s %w at %s: %s lists the groups", name, errNoGroup, s.Server, s.commandLine("groups"))
	}
	return group, s.denied(err, "Describe on group "+name)
}

// Group prints the committed offsets, the lag, the members, the recent rebalances and the findings of a group.
func (s *Session) Group(ctx context.Context, name string) error {
	group, err := s.findGroup(ctx, name)
	if errors.Is(err, errNoGroup) {
		s.explainMissingGroup(ctx, name)
	}
	if err != nil {
		return err
	}
	lags, err := s.Client.GroupLags(ctx, []client.Group{group})
	if err != nil {
		return s.denied(err, "Describe on the topics of group "+name)
	}
	l := &lags[0]
	if l.Err != nil {
		return s.denied(l.Err, "Describe on group "+name)
	}
	t := table{columns: []string{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG"},
		title: fmt.Sprintf("%s: group %s, state %s, %s",
			s.Server, name, group.State, quantity.Of(len(l.Partitions), "partition"))}
	if l.Unknown > 0 {
		defer s.warnOffline(ctx)
	}
	doubt := l.Doubt()
	if doubt != "" {
		t.title += "; " + doubt
	}
	values := map[string]any{"name": name, "state": group.State}
	oldest, err := peek.FindOldestUnread(ctx, s.Client, l)
	t.title += describeAge(oldest, err == nil && doubt == "")
	if err != nil {
		values["oldestUnreadError"] = err.Error()
		s.warn("the age of the oldest unread record is not known exactly: %v", err)
	}
	rebalances, err := s.Client.Rebalances(ctx, name)
	if err != nil {
		values["rebalancesError"] = err.Error()
		t.footer = "\nFurther rebalances are unknown: " + escapeHidden(err.Error()) + "\n"
	}
	for _, p := range l.Partitions {
		committed := "none"
		if p.Committed >= 0 {
			committed = strconv.FormatInt(p.Committed, 10)
		}
		problem := ""
		if p.OutOfRange {
			problem = "offset out of range"
		}
		s.addRow(&t, fmt.Sprintf("partition %d of topic %s", p.Partition, p.Topic), problem,
			p.Topic, strconv.Itoa(int(p.Partition)), committed, offsetText(p.End), offsetText(p.Lag))
	}
	t.bad = func(row []string) bool { return len(row) > 5 }
	members, rows := memberTable(l.Members)
	values["partitions"], values["members"] = append([]client.GroupPartition{}, l.Partitions...), rows
	values["rebalances"] = append([]grouphistory.Rebalance{}, rebalances...)
	facts := s.addFindings(ctx, &t, values, func(r findings.Report) []findings.Finding { return r.OfGroup(name, l.Topics()) })
	for i, m := range rows {
		if findings.IsDisconnected(facts, m.ID) {
			members.rows[i][2] += " (not connected)"
		}
	}
	t.values = values
	if len(rebalances) > 0 {
		t.below = rebalanceTable(rebalances)
	}
	if len(rows) > 0 {
		members.below, t.below = t.below, &members
	}
	if err := s.print(t); err != nil || l.MembersErr == nil {
		return err
	}
	return fmt.Errorf("the members of group %s are missing: %w", name,
		s.denied(l.MembersErr, "Describe on the group and on its topics"))
}

func memberTable(members []client.GroupMember) (table, []memberRow) {
	t := table{title: quantity.Of(len(members), "member"), columns: []string{"MEMBER", "CLIENT", "HOST", "ASSIGNED"}}
	rows := []memberRow{}
	slices.SortFunc(members, func(a, b client.GroupMember) int { return strings.Compare(a.ID, b.ID) })
	for _, m := range members {
		row := memberRow{m.ID, m.InstanceID, m.ClientID, strings.TrimPrefix(m.Host, "/"), map[string][]int32{}}
		client.SortPartitions(m.Assigned)
		for _, p := range m.Assigned {
			row.Assigned[p.Topic] = append(row.Assigned[p.Topic], p.Partition)
		}
		var assigned []string
		for _, topic := range slices.Sorted(maps.Keys(row.Assigned)) {
			assigned = append(assigned, topic+":"+ids(row.Assigned[topic]))
		}
		rows = append(rows, row)
		t.rows = append(t.rows, []string{row.ID, row.ClientID, row.Host, strings.Join(assigned, " ")})
	}
	return t, rows
}

// DeleteGroups deletes groups without members, with their offsets. With DryRun, it only checks that
// it could.
func (s *Session) DeleteGroups(ctx context.Context, names []string) error {
	return s.checkFirst(ctx, names, (*Session).deleteGroups)
}

func (s *Session) deleteGroups(ctx context.Context, names []string) error {
	var failed []error
	for _, name := range slices.Sorted(slices.Values(names)) {
		if err := s.deleteGroup(ctx, name); err != nil {
			failed = append(failed, fmt.Errorf("cannot delete group %s: %w", name,
				s.deniedChange(err, "Delete on group "+name)))
			continue
		}
		failed = append(failed,
			s.done(s.markDryRun(map[string]any{"deleted": name}), "%s: group %s %s", s.Server, name, s.did("deleted")))
	}
	return errors.Join(failed...)
}

func (s *Session) deleteGroup(ctx context.Context, name string) error {
	if !s.DryRun {
		results, err := s.admin.DeleteGroups(ctx, name)
		return cmp.Or(err, results[name].Err)
	}
	group, err := s.findGroup(ctx, name)
	if err == nil {
		err = s.checkGroup(ctx, group, kmsg.ACLOperationDelete)
	}
	if err == nil && hasMembers(group) {
		return kerr.NonEmptyGroup
	}
	return err
}

// DeleteGroupOffsets deletes the offsets of groups for one topic.
func (s *Session) DeleteGroupOffsets(ctx context.Context, names []string, topic string) error {
	return s.checkFirst(ctx, names, func(s *Session, ctx context.Context, names []string) error {
		var failed []error
		for _, name := range names {
			n, err := s.deleteGroupOffsets(ctx, name, topic)
			if err != nil {
				failed = append(failed, fmt.Errorf("cannot delete the offsets of group %s for topic %s: %w", name, topic,
					s.deniedChange(err, "Delete on group "+name)))
				continue
			}
			failed = append(failed, s.done(s.markDryRun(map[string]any{"group": name, "topic": topic, "partitions": n}),
				"%s: %s of group %s for topic %s %s", s.Server, quantity.Of(n, "offset"), name, topic, s.did("deleted")))
		}
		return errors.Join(failed...)
	})
}

func (s *Session) deleteGroupOffsets(ctx context.Context, name, topic string) (int, error) {
	group, err := s.findGroup(ctx, name)
	if err != nil {
		return 0, err
	}
	if client.IsDenied(s.checkTopic(ctx, topic, kmsg.ACLOperationRead)) {
		return 0, s.lacks("Read on topic " + topic)
	}
	if err := s.checkGroup(ctx, group, kmsg.ACLOperationDelete); err != nil {
		return 0, err
	}
	return s.DeleteTopicOffsets(ctx, group, topic, s.DryRun)
}

func hasMembers(g client.Group) bool { return g.State != "" && g.State != "Empty" && g.State != "Dead" }

// GroupNames returns the names of all groups that begin with a prefix, for completion.
func (s *Session) GroupNames(ctx context.Context, prefix string) []string {
	groups, err := s.ListGroups(ctx, nil, nil)
	if err != nil {
		return nil
	}
	var names []string
	for _, g := range groups {
		if strings.HasPrefix(g.ID, prefix) {
			names = append(names, g.ID)
		}
	}
	slices.Sort(names)
	return names
}
