package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"weir/cmd/weir/internal/exploration"
	"weir/cmd/weir/internal/testrun"
)

// exploreFlags are the flags of weir run --explore.
type exploreFlags struct {
	on, asJSON bool
	allow      []string
	timeLimit  time.Duration
}

func (f *exploreFlags) add(c *cobra.Command) {
	c.Flags().BoolVar(&f.on, "explore", false, "run the command several times, and report records that the application can lose")
	c.Flags().StringArrayVar(&f.allow, "allow", nil, "with --explore: accept the reports of a `group:topic`, where topic is the output; * matches any text")
	c.Flags().DurationVar(&f.timeLimit, "time-limit", 15*time.Minute, "with --explore: stop after this `duration`")
	c.Flags().BoolVar(&f.asJSON, "json", false, "with --explore: print the result as JSON")
}

// check rejects flags that would have no effect.
func (f *exploreFlags) check(c *cobra.Command) error {
	for _, name := range []string{"allow", "time-limit", "json"} {
		if !f.on && c.Flags().Changed(name) {
			return fmt.Errorf("--%s requires --explore", name)
		}
	}
	if f.on && c.Flags().Changed("report") {
		return errors.New("--report describes one run, and --explore makes several: remove one of them")
	}
	if f.timeLimit <= 0 {
		return fmt.Errorf("--time-limit %v: must be positive", f.timeLimit)
	}
	return nil
}

// run explores a suite, and ends with the exit code of the outcome.
func (f *exploreFlags) run(c *cobra.Command, suite testrun.Options, p process) error {
	o := exploration.Options{Suite: suite, TimeLimit: f.timeLimit, Progress: p.err, Finished: p.printRun}
	for _, text := range f.allow {
		a, err := exploration.ParseAllowance(text)
		if err != nil {
			return err
		}
		o.Allow = append(o.Allow, a)
	}
	report, err := exploration.Run(c.Context(), o)
	if err != nil {
		return err
	}
	if f.asJSON {
		err = json.NewEncoder(p.out).Encode(report)
	} else {
		report.Print(p.out)
	}
	testrun.DieIfInterrupted()
	if code := report.Outcome.ExitCode(); err == nil && code != 0 {
		return exitCode(code)
	}
	return err
}
