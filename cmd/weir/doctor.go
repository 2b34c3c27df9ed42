package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"weir/client"
	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/doctor"
	"weir/internal/text/cmdline"
	"weir/security/connect"
)

func doctorCommand(p process) *cobra.Command {
	var f clusterFlags
	var topic, release string
	var asJSON bool
	limit := period(5 * time.Second)
	c := &cobra.Command{
		Use:   "doctor [host:port]",
		Short: "Find out why a client cannot connect to a Kafka cluster",
		Long: `Find out why a client cannot connect to a Kafka cluster.

The command follows the steps of a client, using the client's properties file: it connects to a
broker, authenticates, requests metadata, and connects to each advertised listener. Then it reports
what is wrong and which config to change. It works with any Kafka cluster and changes nothing. Run
it where the client runs. With Describe on a Weir cluster, it also reports damaged replicas, and
brokers that share a ZooKeeper but not a cluster. The exit code is 0 if there is no problem, and
1 otherwise.

Finally, it prints findings: lost or set-aside data, automatic recoveries, and client mistakes,
such as a consumer that skips records. They never affect the exit code.`,
		Example: `  weir doctor
  weir doctor kafka.example.com:9093 --command-config client.properties --topic orders`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			from := f.sourceFor(p)
			if len(args) > 0 {
				from.Server = args[0]
			}
			settings, err := from.Load()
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
				return fmt.Errorf("%s: %w", from.File, err)
			}
			if err := doctor.CheckRelease(release); err != nil {
				return err
			}
			client.Topic = topic
			client.Release = release
			return examine(p, client, settings, from.File, addresses, time.Duration(limit), asJSON)
		},
	}
	f.add(c.Flags(), defaultServer,
		"`host:port` of the client's bootstrap server, or a comma-separated list; the same as the argument")
	c.Flags().StringVar(&topic, "topic", "", "check only this `topic`")
	c.Flags().StringVar(&release, "client-release", "",
		"check that the broker serves clients of this Kafka `release`, for example 2.0")
	c.Flags().BoolVar(&asJSON, "json", false, "print JSON")
	c.Flags().Var(&limit, "timeout", "fail a step after this `duration`")
	return c
}

// examine reports what a client finds that tries the bootstrap servers in turn. Like the client, it
// goes on with the first server that answers.
func examine(
	p process, client doctor.Client, settings map[string]string, file string, servers []doctor.Address, limit time.Duration,
	asJSON bool,
) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	out := bufio.NewWriter(p.out) // keeps the first error
	var problems []doctor.Problem
	var contacts []doctor.Contact
	var reached string // the bootstrap server, if it has led to a broker
	var facts doctor.Facts
	for _, server := range servers {
		facts = doctor.Examine(ctx, doctor.Network{}, client, server, limit, func(c *doctor.Contact) {
			contacts = append(contacts, *c)
			if ctx.Err() == nil && !asJSON {
				doctor.PrintContact(out, c)
				_ = out.Flush() // the last Flush returns the error
			}
		})
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		facts.Target = commands.Options{Server: server.String(), Config: file}.Target()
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
	cluster := cmdline.Target{Server: reached, Config: file}
	if reached != "" && out.Flush() == nil {
		report = new(readFindings(ctx, settings, reached, client.Topic, limit))
		report.addOffline(&facts)
		problems = append(doctor.Diagnose(&facts), report.damage...)
		for i := range problems {
			problems[i].Change = cluster.Complete(problems[i].Change)
		}
	}
	var err error
	if asJSON {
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
