package tools

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

// aclTool is a run of kafka-acls.
type aclTool struct {
	*aclFlags
	Streams
	kafka   *client.Client
	pattern kmsg.ACLResourcePatternType
	answers *bufio.Reader
}

func runACLs(ctx context.Context, args []string, s Streams) int {
	f := newACLFlags()
	if err := f.Parse(args); err != nil {
		return s.misuse(f.Misuse("%s", err))
	}
	code, done := s.begin(f.Options, f.Named("help"), f.Named("version"), "This tool helps to manage acls on kafka.")
	if done {
		return code
	}
	if err := f.check(); err != nil {
		return s.misuse(err)
	}
	t := &aclTool{aclFlags: f, Streams: s, answers: bufio.NewReader(s.In)}
	err := t.run(ctx)
	var m *flags.Misuse
	if errors.As(err, &m) {
		return s.misuse(m)
	}
	if err != nil {
		s.printFailure(ctx, "Error while executing ACL command:", err)
		return 1
	}
	return 0
}

func (t *aclTool) run(ctx context.Context) (err error) {
	if t.kafka, err = t.connectEither(t.server, t.controller, t.config); err != nil {
		return err
	}
	defer t.kafka.Close()
	t.pattern, _ = kmsg.ParseACLResourcePatternType(t.aclFlags.pattern.Text())
	if err := t.ValueError(); err != nil {
		return err
	}
	switch {
	case t.add.Given():
		return t.addACLs(ctx)
	case t.remove.Given():
		return t.removeACLs(ctx)
	}
	return t.listACLs(ctx)
}

// grant has the entries for one resource.
type grant struct {
	client.ACLResource
	entries []client.ACLEntry
}

func (t *aclTool) addACLs(ctx context.Context) error {
	if t.pattern < kmsg.ACLResourcePatternTypeLiteral {
		return t.Misuse("A '--resource-pattern-type' value of '%s' is not valid when adding acls.", t.pattern)
	}
	grants, err := t.grants()
	if err != nil {
		return err
	}
	for _, g := range grants {
		if len(g.entries) == 0 {
			return t.Misuse("You must specify one of: --allow-principal, --deny-principal when trying to add ACLs.")
		}
	}
	for _, g := range grants {
		have, err := t.kafka.DescribeACLs(ctx, g.ACLResource)
		if err != nil {
			return client.Execution(err)
		}
		var missing []client.ACLEntry
		for _, e := range g.entries {
			if slices.ContainsFunc(have, func(a client.ACL) bool { return a.Entry == e }) {
				fmt.Fprintf(t.Out, "Acl (pattern=%s, entry=%s) already exists.\n", g.ACLResource, e)
			} else {
				missing = append(missing, e)
			}
		}
		if len(missing) == 0 {
			continue
		}
		fmt.Fprintf(t.Out, "Adding ACLs for resource `%s`: \n %s\n\n", g.ACLResource, lines(missing))
		if err := t.kafka.CreateACLs(ctx, g.ACLResource, missing); err != nil {
			return client.Execution(err)
		}
	}
	return nil
}

func lines(entries []client.ACLEntry) string {
	all := make([]string, len(entries))
	for i, e := range entries {
		all[i] = "\t" + e.String()
	}
	return strings.Join(all, "\n")
}

func (t *aclTool) removeACLs(ctx context.Context) error {
	grants, err := t.grants()
	if err != nil {
		return err
	}
	for _, g := range grants {
		question := fmt.Sprintf("Are you sure you want to delete all ACLs for resource filter `%s`? (y/n)",
			g.ACLResource)
		if len(g.entries) > 0 {
			question = fmt.Sprintf("Are you sure you want to remove ACLs: \n %s\n from resource filter `%s`? (y/n)",
				lines(g.entries), g.ACLResource)
		}
		if !t.confirm(question) {
			continue
		}
		if err := t.kafka.DeleteACLs(ctx, g.ACLResource, g.entries); err != nil {
			return client.Execution(err)
		}
	}
	return nil
}

// confirm asks the user, unless --force is given.
func (t *aclTool) confirm(question string) bool {
	if t.force.Given() {
		return true
	}
	fmt.Fprintln(t.Out, question)
	answer, _ := t.answers.ReadString('\n') // no answer means no
	return strings.EqualFold(strings.TrimRight(answer, "\r\n"), "y")
}

func (t *aclTool) listACLs(ctx context.Context) error {
	filters := t.resources()
	if len(filters) == 0 {
		filters = []client.ACLResource{{Type: kmsg.ACLResourceTypeAny, Pattern: kmsg.ACLResourcePatternTypeAny}}
	}
	principals, err := t.principals(t.principal)
	if err != nil {
		return err
	}
	var grants []grant
	for _, f := range filters {
		all, err := t.kafka.DescribeACLs(ctx, f)
		if err != nil {
			return client.Execution(err)
		}
		for _, a := range all {
			grants = addEntry(grants, a.Resource, a.Entry)
		}
	}
	if len(principals) == 0 {
		t.printACLs(grants, func(client.ACLEntry) bool { return true })
	}
	for _, p := range principals {
		fmt.Fprintf(t.Out, "ACLs for principal `%s`\n", p)
		t.printACLs(grants, func(e client.ACLEntry) bool { return e.Principal == p })
	}
	return nil
}

func addEntry(grants []grant, r client.ACLResource, e client.ACLEntry) []grant {
	i := slices.IndexFunc(grants, func(g grant) bool { return g.String() == r.String() })
	if i < 0 {
		return append(grants, grant{r, []client.ACLEntry{e}})
	}
	if !slices.Contains(grants[i].entries, e) {
		grants[i].entries = append(grants[i].entries, e)
	}
	return grants
}

func (t *aclTool) printACLs(grants []grant, show func(client.ACLEntry) bool) {
	for _, g := range grants {
		entries := slices.DeleteFunc(slices.Clone(g.entries), func(e client.ACLEntry) bool { return !show(e) })
		if len(entries) > 0 {
			fmt.Fprintf(t.Out, "Current ACLs for resource `%s`:\n%s\n\n", g.ACLResource, lines(entries))
		}
	}
}
