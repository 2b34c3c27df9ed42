package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/client"
)

// groupRow is a group in the list.
type groupRow struct {
	Name  string `json:"name"`
	State string `json:"state"`
	Lag   int64  `json:"lag"` // records that the group has not read
	Err   string `json:"error,omitempty"`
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

// Groups prints all groups with their lag.
func (s *Session) Groups(ctx context.Context) error {
	groups, err := s.ListGroups(ctx, nil, nil)
	if err != nil {
		return plain(err)
	}
	slices.SortFunc(groups, func(a, b client.Group) int { return strings.Compare(a.ID, b.ID) })
	lags, err := s.Client.GroupLags(ctx, groups)
	if err != nil {
		return err
	}
	rows := []groupRow{}
	t := table{title: s.Server + ": " + count(len(groups), "group"), columns: []string{"GROUP", "STATE", "LAG"}}
	for i, g := range groups {
		groupLag := &lags[i]
		r := groupRow{Name: g.ID, State: g.State, Lag: groupLag.Sum()}
		lag := strconv.FormatInt(r.Lag, 10)
		if groupLag.Err != nil {
			r.Err = groupLag.Err.Error()
			lag = "unknown"
		} else if groupLag.Unknown > 0 {
			r.Err = withoutEnd(groupLag.Unknown)
			lag = "unknown"
		}
		rows = append(rows, r)
		t.rows = append(t.rows, []string{r.Name, r.State, lag})
	}
	t.values = rows
	t.bad = func(row []string) bool { return row[1] == "Dead" || row[2] == "unknown" }
	return s.print(t)
}

func withoutEnd(partitions int) string {
	return "the end of " + count(partitions, "partition") + " is not known"
}

// Group prints the committed offsets and the lag of a group.
func (s *Session) Group(ctx context.Context, name string) error {
	group, ok, err := s.Client.FindGroup(ctx, name)
	if err != nil {
		return plain(err)
	}
	if !ok {
		return fmt.Errorf("there is no group %s at %s: weir groups lists them", name, s.Server)
	}
	lags, err := s.Client.GroupLags(ctx, []client.Group{group})
	if err != nil {
		return err
	}
	l := &lags[0]
	if l.Err != nil {
		return l.Err
	}
	t := table{columns: []string{"TOPIC", "PARTITION", "COMMITTED", "END", "LAG"},
		title: fmt.Sprintf("%s: group %s, state %s, %s",
			s.Server, name, group.State, count(len(l.Partitions), "partition"))}
	if l.Unknown > 0 {
		t.title += "; " + withoutEnd(l.Unknown)
	}
	for _, p := range l.Partitions {
		t.rows = append(t.rows, []string{p.Topic, strconv.Itoa(int(p.Partition)), strconv.FormatInt(p.Committed, 10),
			strconv.FormatInt(p.End, 10), strconv.FormatInt(p.Lag, 10)})
	}
	t.values = map[string]any{"name": name, "state": group.State,
		"partitions": append([]client.GroupPartition{}, l.Partitions...)}
	return s.print(t)
}

// DeleteGroups deletes groups without members, with their offsets.
func (s *Session) DeleteGroups(ctx context.Context, names []string) error {
	results, err := s.admin.DeleteGroups(ctx, names...)
	if err != nil {
		return err
	}
	var failed []error
	for _, r := range results.Sorted() {
		if r.Err != nil {
			failed = append(failed, fmt.Errorf("group %s was not deleted: %w", r.Group, r.Err))
		} else if err := s.done(map[string]any{"deleted": r.Group}, "%s: group %s deleted",
			s.Server, r.Group); err != nil {
			return err
		}
	}
	return errors.Join(failed...)
}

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
