package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"weir/broker/dircheck"
	"weir/cmd/weir/internal/commands"
	"weir/config"
)

func checkCommand(p process) *cobra.Command {
	var f checkFlags
	c := &cobra.Command{
		Use:   "check DIRECTORY...",
		Short: "Verify the data directories of a stopped broker",
		Long: `Read the partitions and the metadata in directories of log.dirs or metadata.log.dir, and verify
their checksums. The command lists damaged offsets, what the next start repairs automatically, and
the data that Weir keeps but does not serve: set-aside cluster data, stray logs, quarantined
metadata, cut tails and abandoned objects. It reads tiered storage only to list the last, and only
with --config or --set. The broker must be stopped. Specify all its directories.

The exit code is 1 if something is damaged or could not be read.

Nothing is changed without one of the following flags.

--give-up-damaged replaces the damaged offsets with empty batches, so that consumers skip them
without an error. Use it only if no other replica and no backup has the records. It changes a
replicated or tiered partition only if --partition specifies it.

--resync keeps a replica's log as a stray log. After its start, the broker copies the partition
from the leader. Use it only if another replica has the records.

--remove-strays permanently deletes stray logs and quarantined metadata.

--set-directory-id restores the id of a directory that has lost its meta.properties. Use it only if
the broker's log advises it, and the directory is not an outdated copy.`,
		Example: `  weir check data
  weir check --json /disk1/weir /disk2/weir
  weir check --give-up-damaged data
  weir check --resync orders-0 data
  weir check --remove-strays --dry-run data`,
		Args: cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, dirs []string) error { return runCheck(p, dirs, f) },
	}
	c.Flags().BoolVar(&f.json, "json", false, "print a line of JSON for each directory")
	c.Flags().BoolVar(&f.giveUp, "give-up-damaged", false,
		"permanently discard the records in the damaged ranges")
	c.Flags().BoolVar(&f.dryRun, "dry-run", false, "show what would be changed, and change nothing")
	c.Flags().StringSliceVar(&f.partitions, "partition", nil,
		"discard records or remove stray logs only of these `partitions`, such as orders-0")
	c.Flags().StringSliceVar(&f.resync, "resync", nil, "copy these `partitions` again from other replicas")
	c.Flags().BoolVar(&f.removeStrays, "remove-strays", false, "permanently delete stray logs and quarantined metadata")
	c.Flags().StringVar(&f.directoryID, "set-directory-id", "", "write this `id` into the directory's meta.properties")
	c.Flags().StringVar(&f.configs.file, "config", "", "list abandoned objects in the tiered storage of this properties `file`")
	c.Flags().StringArrayVar(&f.configs.sets, "set", nil, "set the broker's config `key=value`, as with --config; can be repeated")
	c.MarkFlagsMutuallyExclusive("give-up-damaged", "resync", "remove-strays", "set-directory-id")
	return c
}

// checkFlags are the flags of weir check.
type checkFlags struct {
	json, giveUp, dryRun, removeStrays bool
	partitions, resync                 []string
	directoryID                        string
	configs                            settingFlags
}

// change makes the requested change other than giving up, if all directories could be checked.
func (f checkFlags) change(reports []*dircheck.Report, isComplete bool) error {
	switch {
	case len(f.resync) == 0 && !f.removeStrays && f.directoryID == "":
		return nil
	case !isComplete:
		return errors.New("nothing is changed, because a directory cannot be checked")
	case f.removeStrays:
		return dircheck.RemoveStrays(reports, f.partitions, f.dryRun)
	case f.directoryID != "":
		return dircheck.SetDirectoryID(reports, f.directoryID, f.dryRun)
	}
	return dircheck.Resync(reports, f.resync, f.dryRun)
}

func runCheck(p process, dirs []string, f checkFlags) (result error) {
	if len(f.partitions) > 0 && !f.giveUp && !f.removeStrays {
		return errors.New("--partition selects what is discarded: add --give-up-damaged or --remove-strays")
	}
	var configs *config.Static
	if f.configs.file != "" || len(f.configs.sets) > 0 {
		if configs, _, result = f.configs.resolve(p.environ); result != nil {
			return result
		}
	}
	var reports []*dircheck.Report
	for _, dir := range dirs {
		progress := newCheckProgress(p.err, dir)
		r, err := dircheck.Check(dir, progress.show)
		progress.clear()
		if err != nil {
			p.printError(err)
			result = exitCode(1)
		}
		if err == nil || f.json {
			reports = append(reports, r)
		}
	}
	if f.giveUp && result != nil {
		fmt.Fprintln(p.err, "weir: nothing is discarded, because a directory cannot be checked and may have the "+
			"records: correct its path or mount its disk, and omit it only if it is permanently lost")
		f.giveUp = false
	}
	dircheck.Relate(reports)
	dircheck.ListAbandoned(reports, configs)
	if err := f.change(reports, result == nil); err != nil {
		p.printError(err)
		result = exitCode(1)
	}
	for _, r := range reports {
		if err := finishCheck(p, r, f); err != nil {
			return err
		}
		if !r.Intact() {
			result = exitCode(1)
		}
	}
	return result
}

// finishCheck prints a report, and gives up its damage if the flags say so.
func finishCheck(p process, r *dircheck.Report, f checkFlags) error {
	text := bufio.NewWriter(p.err) // keeps the first error
	if !f.json {
		text.Reset(p.out)
		printFindings(text, r)
	}
	if f.giveUp && f.dryRun {
		printSection(text, "Would discard", r.WouldGiveUp(f.partitions), rangeText)
	}
	if err := text.Flush(); err != nil {
		return fmt.Errorf("cannot write the report: %w", err)
	}
	if f.giveUp && !f.dryRun {
		r.GiveUp(f.partitions, func(loss dircheck.Loss) {
			printLoss(text, loss)
			_ = text.Flush() // the last Flush returns the error
		})
	}
	if f.json {
		return errors.Join(text.Flush(), json.NewEncoder(p.out).Encode(r))
	}
	printVerdict(text, r, f.giveUp)
	return text.Flush()
}

// checkProgress shows how much is verified: in one line on a terminal, otherwise now and then.
type checkProgress struct {
	out      io.Writer
	dir      string
	terminal bool
	shownAt  time.Time
	width    int // of the line on the terminal
}

func newCheckProgress(out io.Writer, dir string) *checkProgress {
	return &checkProgress{out: out, dir: dir, terminal: commands.Terminal(out), shownAt: time.Now()}
}

func (c *checkProgress) show(done, total int64) {
	every := 2 * time.Second
	if c.terminal {
		every = 200 * time.Millisecond
	}
	if time.Since(c.shownAt) < every {
		return
	}
	c.shownAt = time.Now()
	line := fmt.Sprintf("%s: verified %s of %s (%d%%)", c.dir, commands.BytesText(&done),
		commands.BytesText(&total), 100*done/max(total, 1))
	if !c.terminal {
		fmt.Fprintln(c.out, line)
		return
	}
	c.width = max(c.width, len(line))
	fmt.Fprintf(c.out, "\r%-*s", c.width, line)
}

func (c *checkProgress) clear() {
	if c.width > 0 {
		fmt.Fprintf(c.out, "\r%*s\r", c.width, "")
	}
}
