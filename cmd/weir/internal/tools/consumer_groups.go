package tools

import (
	"context"
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// groupTool is a run of kafka-consumer-groups.
type groupTool struct {
	*groupFlags
	Streams
	kafka *client.Client
}

func runConsumerGroups(ctx context.Context, args []string, s Streams) int {
	f := newGroupFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(err)
	}
	const about = "This tool helps to list, describe, delete and manage the offsets of consumer groups."
	if code, done := s.begin(f.Options, f.Named("help"), f.Named("version"), about); done {
		return code
	}
	if err := f.check(s); err != nil {
		return s.misuse(err)
	}
	if f.validate.Given() {
		validateRegex(s, f.validate.Text())
		return 0
	}
	p, err := f.cluster.properties()
	if err != nil {
		return groupError(s, errors.New(client.Java(err)))
	}
	p["default.api.timeout.ms"] = f.timeout.Text()
	if err := f.ValueError(); err != nil {
		return groupError(s, err)
	}
	c, err := client.New(p, client.Admin, s.Err)
	if err != nil {
		return groupError(s, err)
	}
	defer c.Close()
	t := &groupTool{f, s, c}
	return groupError(s, t.act(ctx))
}

// groupError prints why an action failed. As in Kafka, only a Misuse changes the exit code.
func groupError(s Streams, err error) int {
	var m *flags.Misuse
	switch {
	case errors.As(err, &m):
		return s.misuse(m)
	case err != nil:
		s.actionFailed("Executing consumer group command failed due to " + err.Error())
	}
	return 0
}

func (s Streams) actionFailed(message string) { fmt.Fprintf(s.Out, "\nError: %s\n", message) }

func (s Streams) printError(text string) { fmt.Fprintln(s.Err, text) }

func validateRegex(s Streams, expr string) {
	_, err := syntax.Parse(expr, syntax.Perl)
	var bad *syntax.Error
	if errors.As(err, &bad) {
		fmt.Fprintf(s.Out, "The regular expression `%s` is invalid: %s.\n", expr, bad.Code)
		return
	}
	fmt.Fprintf(s.Out, "The regular expression `%s` is valid.\n", expr)
}

func (t *groupTool) act(ctx context.Context) error {
	switch {
	case t.list.Given():
		return t.listGroups(ctx)
	case t.describe.Given():
		return t.describeGroups(ctx)
	case t.delete.Given():
		return t.deleteGroups(ctx)
	case t.reset.Given():
		return t.resetOffsets(ctx)
	}
	return t.deleteGroupOffsets(ctx)
}

// consumerGroups lists the groups of consumers.
func (t *groupTool) consumerGroups(ctx context.Context, states, types []string) ([]client.Group, error) {
	groups, err := t.kafka.ListGroups(ctx, states, types)
	return slices.DeleteFunc(groups, func(g client.Group) bool { return g.Protocol != "" && g.Protocol != "consumer" }),
		err
}

// chosen returns the groups that the options name.
func (t *groupTool) chosen(ctx context.Context) ([]string, error) {
	if !t.allGroups.Given() {
		return t.group.Values(), nil
	}
	groups, err := t.consumerGroups(ctx, nil, nil)
	if err != nil {
		return nil, client.Execution(client.Execution(err))
	}
	ids := make([]string, len(groups))
	for i, g := range groups {
		ids[i] = g.ID
	}
	return ids, nil
}

// groupStates are the states that a consumer group can have.
var groupStates = []string{"Empty", "Dead", "CompletingRebalance", "Reconciling", "PreparingRebalance", "Stable",
	"Assigning"}

// subset parses a list, and returns an error if an item is not in allowed.
func (t *groupTool) subset(list, name, names string, allowed []string) ([]string, error) {
	if list == "" {
		return nil, nil
	}
	var out []string
	for item := range strings.SplitSeq(list, ",") {
		i := slices.IndexFunc(allowed, func(a string) bool { return strings.EqualFold(a, strings.TrimSpace(item)) })
		if i < 0 {
			return nil, t.Misuse("Invalid %s list '%s'. Valid %s are: %s",
				name, list, names, strings.Join(allowed, ", "))
		}
		out = append(out, allowed[i])
	}
	return out, nil
}

// listOf is --list for the groups of one type, which can have these states.
func (t *groupTool) listOf(ctx context.Context, typ string, states []string) error {
	wanted, err := t.subset(t.state.Text(), "state", "states", states)
	if err != nil {
		return err
	}
	groups, err := t.kafka.ListGroups(ctx, wanted, []string{typ})
	if err != nil {
		return client.Execution(err)
	}
	width := 15
	for _, g := range groups {
		width = max(width, length(g.ID))
		if !t.state.Given() {
			fmt.Fprintln(t.Out, g.ID)
		}
	}
	if t.state.Given() {
		fmt.Fprintf(t.Out, "%-*s %s\n", width, "GROUP", "STATE")
		for _, g := range groups {
			fmt.Fprintf(t.Out, "%-*s %s\n", width, g.ID, otherwise(g.State, "Unknown"))
		}
	}
	return nil
}

func (t *groupTool) listGroups(ctx context.Context) error {
	states, err := t.subset(t.state.Text(), "state", "states", groupStates)
	if err != nil {
		return err
	}
	types, err := t.subset(t.kind.Text(), "types", "types", []string{"Classic", "Consumer"})
	if err != nil {
		return err
	}
	groups, err := t.consumerGroups(ctx, states, types)
	if err != nil {
		return client.Execution(err)
	}
	if flags.Given(t.state, t.kind) == 0 {
		for _, g := range groups {
			fmt.Fprintln(t.Out, g.ID)
		}
		return nil
	}
	width := 15
	for _, g := range groups {
		width = max(width, length(g.ID))
	}
	line := func(id, kind, state string) {
		fmt.Fprintf(t.Out, "%-*s", width+10, id)
		if t.kind.Given() {
			fmt.Fprintf(t.Out, " %-20s", kind)
		}
		if t.state.Given() {
			fmt.Fprintf(t.Out, " %-20s", state)
		}
		fmt.Fprintln(t.Out)
	}
	line("GROUP", "TYPE", "STATE")
	for _, g := range groups {
		line(g.ID, otherwise(g.Type, "Unknown"), otherwise(g.State, "Unknown"))
	}
	return nil
}

// otherwise returns s, or the default if s is empty.
func otherwise(s, ifEmpty string) string {
	if s == "" {
		return ifEmpty
	}
	return s
}

func (t *groupTool) deleteGroups(ctx context.Context) error {
	ids, err := t.chosen(ctx)
	if err != nil {
		return err
	}
	ids = unique(ids)
	client.HashOrder(ids, 0)
	var deleted, failures []string
	for _, id := range ids {
		if err := t.kafka.DeleteGroup(ctx, id); err != nil {
			failures = append(failures, fmt.Sprintf("* Group '%s' could not be deleted due to: %s",
				id, client.Java(err)))
		} else {
			deleted = append(deleted, "'"+id+"'")
		}
	}
	if len(failures) == 0 {
		fmt.Fprintf(t.Out, "Deletion of requested consumer groups (%s) was successful.\n", strings.Join(deleted, ", "))
		return nil
	}
	t.actionFailed("Deletion of some consumer groups failed:")
	fmt.Fprintln(t.Out, strings.Join(failures, "\n"))
	if len(deleted) > 0 {
		fmt.Fprintf(t.Out, "\nThese consumer groups were deleted successfully: %s\n", strings.Join(deleted, ", "))
	}
	return nil
}

// unique returns the strings without repetitions, in their order.
func unique(all []string) []string {
	var out []string
	seen := map[string]bool{}
	for _, s := range all {
		if !seen[s] {
			seen[s] = true
			out = append(out, s)
		}
	}
	return out
}
