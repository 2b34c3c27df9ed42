package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"weir/broker"
	"weir/cmd/weir/internal/commands"
	"weir/cmd/weir/internal/tools"
	"weir/security/jaas"
)

func exportCommand(p process) *cobra.Command {
	var flags settingFlags
	var to broker.Export
	c := &cobra.Command{
		Use:   "export directory...",
		Short: "Export a stopped broker's data for Apache Kafka",
		Long: `Export a stopped broker's data to a new directory that Apache Kafka 4.4 can start on: topics with
their records and offsets, configs, users, ACLs, quotas, groups and transactions. The broker's data
is not changed.

The command takes the same configuration as weir broker. Pass the server.properties that Kafka will
use, because the export depends on its quorum and its index sizes. To keep several directories,
specify one for each of log.dirs, and then one for a separate metadata.log.dir.

Each node of a cluster exports its own data. Export the node that was stopped last first, and pass
its metadata to the others with --metadata.`,
		Example: `  weir export /var/lib/kafka
  weir export /var/lib/kafka --config server.properties
  weir export /disk1/export /disk2/export --config server.properties
  weir export /var/lib/kafka --set log.dirs=/var/lib/weir`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			to.Directory, to.MoreDirectories = args[0], args[1:]
			return runExport(flags, to, p)
		},
	}
	flags.add(c)
	c.Flags().StringVar(&to.Metadata, "metadata", "",
		"in a cluster: take the metadata from this `directory`, __cluster_metadata-0 in another node's export")
	return c
}

func runExport(flags settingFlags, to broker.Export, p process) error {
	static, warnings, err := flags.resolve(p.environ)
	log := brokerLog(p.err, static)
	warn(log, warnings)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	progress := exportProgress{out: p.err, since: time.Now(), next: time.Now().Add(progressPause)}
	to.Progress = progress.report
	cfg := broker.Config{Settings: static, Logger: log, LoginFile: jaas.FileOfEnvironment(p.environ)}
	done, err := cfg.Export(ctx, to)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("interrupted: %s has no export", to.Directory)
	}
	if err != nil {
		return err
	}
	for _, line := range done.LeftOut {
		fmt.Fprintln(p.out, "not exported:", line)
	}
	fmt.Fprintf(p.out, "topics: %d, partitions: %d, copied: %s in %.1f s\n", done.Topics, done.Partitions,
		commands.BytesText(&done.Bytes), time.Since(progress.since).Seconds())
	for _, dir := range append([]string{to.Directory}, to.MoreDirectories...) {
		user, err := broker.HandOver(dir, static.LogDirs()[0])
		if err != nil {
			return fmt.Errorf("the export is complete, but its owner cannot be changed to Kafka's user: %w; "+
				"use chown -R", err)
		}
		if user != 0 {
			fmt.Fprintf(p.out, "%s belongs to user %d\n", dir, user)
		}
	}
	fmt.Fprintf(p.out, "Apache Kafka %s can start on it with %s\n", tools.LatestRelease,
		strings.Join(done.Configs, " and "))
	if done.NeedsVoters {
		fmt.Fprintln(p.out, "Kafka also needs controller.quorum.voters. If its configuration has "+
			"controller.quorum.bootstrap.servers instead, export again with --config server.properties")
	}
	if done.Nodes > 1 && to.Metadata == "" {
		fmt.Fprintf(p.out, "Export the other nodes with --metadata %s\n", done.MetadataDir)
	}
	return nil
}

// progressPause is the time between two lines about the progress.
const progressPause = 5 * time.Second

// exportProgress prints how far an export is.
type exportProgress struct {
	out   io.Writer
	since time.Time

	mu   sync.Mutex
	next time.Time // of the next line
}

func (x *exportProgress) report(done, total int64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	now := time.Now()
	if now.Before(x.next) {
		return
	}
	x.next = now.Add(progressPause)
	rate := int64(float64(done) / now.Sub(x.since).Seconds())
	fmt.Fprintf(x.out, "copied %s of %s, %s/s\n", commands.BytesText(&done), commands.BytesText(&total),
		commands.BytesText(&rate))
}
