package doctorrun

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"weir/client"
	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/doctor"
	"weir/internal/text/cmdline"
	"weir/security/connect"
)

// Options describe the client that Run imitates, and the report.
type Options struct {
	From    client.Source
	Topic   string        // "" for all topics
	Release string        // the Kafka release of the client, or ""
	Timeout time.Duration // of each step
	JSON    bool
}

// Run writes the report to out. It returns an error if there are problems.
func Run(ctx context.Context, o Options, out io.Writer) error {
	settings, err := o.From.Load()
	if err != nil {
		return err
	}
	var addresses []doctor.Address
	servers := strings.Join(client.SplitServers(settings["bootstrap.servers"]), ",")
	for text := range strings.SplitSeq(servers, ",") { // an empty list is an invalid address
		address, err := doctor.ParseAddress(text)
		if err != nil {
			return err
		}
		addresses = append(addresses, address)
	}
	client, err := doctor.NewClient(connect.Properties(settings).Lookup)
	if err != nil {
		return fmt.Errorf("%s: %w", o.From.File, err)
	}
	if err := doctor.CheckRelease(o.Release); err != nil {
		return err
	}
	client.Topic = o.Topic
	client.Release = o.Release
	return examine(ctx, o, client, settings, addresses, out)
}

// examine reports what a client finds that tries the bootstrap servers in turn. Like the client, it
// continues with the first server that responds.
func examine(ctx context.Context, o Options, client doctor.Client, settings map[string]string, servers []doctor.Address, w io.Writer) error {
	out := bufio.NewWriter(w) // keeps the first error
	var problems []doctor.Problem
	var contacts []doctor.Contact
	var reached string // the bootstrap server, if it has led to a broker
	var facts doctor.Facts
	for _, server := range servers {
		facts = doctor.Examine(ctx, doctor.Network{}, client, server, o.Timeout, func(c *doctor.Contact) {
			contacts = append(contacts, *c)
			if ctx.Err() == nil && !o.JSON {
				doctor.PrintContact(out, c)
				_ = out.Flush() // the last Flush returns the error
			}
		})
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		facts.Target = commands.Options{Server: server.String(), Config: o.From.File}.Target()
		found := doctor.Diagnose(&facts)
		if facts.Bootstrap.Failed == doctor.Done {
			problems = found
			if slices.ContainsFunc(facts.Brokers, func(c doctor.Contact) bool { return c.Failed == doctor.Done }) {
				reached = server.String()
			}
			break
		}
		problems = append(problems, found...)
	}
	var report *findingsReport
	cluster := cmdline.Target{Server: reached, Config: o.From.File}
	if reached != "" && out.Flush() == nil {
		report = new(readFindings(ctx, settings, reached, client.Topic, o.Timeout))
		report.addOffline(&facts)
		problems = append(doctor.Diagnose(&facts), report.damage...)
		for i := range problems {
			problems[i].Change = cluster.Complete(problems[i].Change)
		}
	}
	var err error
	if o.JSON {
		err = printDoctorJSON(out, contacts, problems, report, client.Topic)
	} else if doctor.PrintProblems(out, problems); report != nil {
		report.print(out, client.Topic, cluster)
	}
	if err := cmp.Or(err, out.Flush()); err != nil {
		return fmt.Errorf("cannot write the report (problems found: %d): %w", len(problems), err)
	}
	if len(problems) > 0 {
		return fmt.Errorf("problems found: %d", len(problems))
	}
	return nil
}
