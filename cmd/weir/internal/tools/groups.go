package tools

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"weir/client"
	"weir/cmd/weir/internal/tools/flags"
)

const aboutGroups = "This tool helps to list groups of all types."

func runGroups(ctx context.Context, args []string, s Streams) int {
	o := flags.NewOptions(false)
	cluster := connection{
		o.Value("bootstrap-server", "server to connect to", "REQUIRED: The brokers to connect to first.").Required(),
		o.Value("command-config", "command config property file", "A properties file for the admin client."),
	}
	list := o.Flag("list", "List the groups.")
	kind := o.Value("group-type", "type", "Only groups of this type: 'classic', 'consumer', 'share' or 'streams'.")
	protocol := o.Value("protocol", "protocol", "Only groups with this protocol type.")
	consumer := o.Flag("consumer", "Only groups of consumers: of the type 'consumer', and of the type 'classic' "+
		"with the protocol type 'consumer' or none.")
	share := o.Flag("share", "Only share groups.")
	streams := o.Flag("streams", "Only streams groups.")
	if err := o.Parse(args); err != nil {
		return s.misuse(o.Misuse("%s", err))
	}
	if code, done := s.begin(o, o.Named("help"), o.Named("version"), aboutGroups); done {
		return code
	}
	err := func() error {
		if !list.Given() {
			return o.Misuse("Command must include exactly one action: --list.")
		}
		if kind.Given() && !knownGroupType(kind.Text()) {
			return errors.New("--group-type must be a valid group type.")
		}
		return first(o.ValueError(), o.Exclude(consumer, kind, protocol, share, streams),
			o.Exclude(share, consumer, kind, protocol, streams), o.Exclude(streams, consumer, kind, protocol, share))
	}()
	if err != nil {
		return s.misuse(err)
	}
	c, err := s.connect(cluster)
	if err != nil {
		return s.misuse(err)
	}
	defer c.Close()
	groups, err := c.ListGroups(ctx, nil, nil)
	if err != nil {
		s.printFailure(ctx, "Error while executing groups command :", err)
		return 1
	}
	printGroups(s, groups, func(g client.Group) bool {
		is := func(kind string) bool { return strings.EqualFold(g.Type, kind) }
		switch {
		case kind.Given():
			return is(kind.Text()) && (!protocol.Given() || g.Protocol == protocol.Text())
		case protocol.Given():
			return g.Protocol == protocol.Text()
		case consumer.Given():
			return g.Protocol == "consumer" || g.Protocol == "" || is("consumer")
		case share.Given():
			return is("share")
		case streams.Given():
			return is("streams")
		}
		return true
	})
	return 0
}

func knownGroupType(name string) bool {
	switch strings.ToLower(name) {
	case "classic", "consumer", "share", "streams":
		return true
	}
	return false
}

// first returns the first error that is not nil.
func first(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

func printGroups(s Streams, groups []client.Group, show func(client.Group) bool) {
	width := 20
	var shown []client.Group
	for _, g := range groups {
		if show(g) {
			shown = append(shown, g)
			width = max(width, length(g.ID), length(g.Type), length(g.Protocol))
		}
	}
	fmt.Fprintf(s.Out, "%-*s %-*s %-*s\n", width, "GROUP", width, "TYPE", width, "PROTOCOL")
	for _, g := range shown {
		fmt.Fprintf(s.Out, "%-*s %-*s %-*s \n", width, g.ID, width, g.Type, width, g.Protocol)
	}
}
