package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"weir/cmd/weir/internal/testrun"
)

func runCommand(p process) *cobra.Command {
	c := &cobra.Command{
		Use:   "run [flags] [server.properties] -- COMMAND [ARG...]",
		Short: "Run tests with a new broker",
		Long: `Start a test broker, run a command with its addresses in the environment, and stop the broker.

The command gets KAFKA_BOOTSTRAP_SERVERS, SCHEMA_REGISTRY_URL, WEIR_ADDRESSES and the variables of
Spring, Quarkus and Micronaut. The exit code is the command's. If it fails, the broker's clients,
topics and groups are printed. Processes that it leaves are ended.`,
		Example: `  weir run -- pytest
  weir run --explore -- pytest
  weir run --default-ports -- npm test
  weir run --nodes 3 --fixtures ./fixtures -- mvn verify`,
		Args: checkRunArguments,
	}
	c.SetFlagErrorFunc(explainRunFlag)
	var broker testBrokerFlags
	broker.add(c)
	var explore exploreFlags
	explore.add(c)
	report := c.Flags().String("report", "", "if the command fails, save the flow, the summary and the newest records in this HTML `file`")
	c.RunE = func(c *cobra.Command, args []string) error {
		o := testrun.Options{
			BrokerArgs: broker.arguments(args[:c.ArgsLenAtDash()]), Command: args[c.ArgsLenAtDash():],
			Report: *report, Environ: p.wholeEnviron, Stdin: p.in, Stdout: p.out, Stderr: p.err,
		}
		if err := cmp.Or(explore.check(c), broker.check(args[:c.ArgsLenAtDash()])); err != nil {
			return err
		}
		if explore.on {
			return broker.explain(explore.run(c, o, p))
		}
		if o.Stdin == nil {
			o.Stdin = os.Stdin
		}
		return broker.explain(runOnce(c.Context(), o, p))
	}
	return c
}

const commandAfterDash = "specify the command after --, as in weir run -- pytest -x"

// explainRunFlag knows that an unknown flag after an argument is probably the command's.
func explainRunFlag(c *cobra.Command, err error) error {
	if _, isUnknown := errors.AsType[*pflag.NotExistError](err); isUnknown && c.Flags().NArg() > 0 {
		return fmt.Errorf("%w; %s", explainFlag(c, err), commandAfterDash)
	}
	return explainFlag(c, err)
}

func checkRunArguments(c *cobra.Command, args []string) error {
	switch dash := c.ArgsLenAtDash(); {
	case dash < 0 || dash == len(args):
		return errors.New(commandAfterDash + "; for only a broker, use weir broker")
	case dash > 1:
		return fmt.Errorf("%q is before --, where only flags and one properties file can be", strings.Join(args[:dash], " "))
	}
	return nil
}

// runOnce runs the command, and ends with its exit code.
func runOnce(ctx context.Context, o testrun.Options, p process) error {
	// A closed standard error must not change the exit code. The command would inherit signal.Ignore.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	r, err := testrun.Run(ctx, o)
	p.printRun(r)
	if err == nil && r.ExitCode == 128+int(syscall.SIGINT) {
		testrun.DieIfInterrupted()
	}
	if err != nil || r.ExitCode == 0 {
		return err
	}
	return exitCode(r.ExitCode)
}

// printRun prints what a run has to tell besides its exit code.
func (p process) printRun(r testrun.Result) {
	if r.Summary != "" && !r.Unused { // otherwise it has only the fixtures
		fmt.Fprintf(p.err, "weir: the command exited with %d. The broker's summary:\n%s", r.ExitCode, r.Summary)
	}
	for _, remark := range r.Remarks {
		p.printError(errors.New(remark))
	}
}

// testBrokerFlags are the flags of weir run that configure its broker.
type testBrokerFlags struct {
	shared       *pflag.FlagSet // weir broker's flags
	defaultPorts bool
}

func (f *testBrokerFlags) add(c *cobra.Command) {
	f.shared = brokerCommand(process{}).Flags()
	f.shared.VisitAll(func(flag *pflag.Flag) {
		flag.Usage = strings.TrimPrefix(flag.Usage, "with "+ephemeralFlag+": ")
		flag.Hidden = flag.Hidden || flag.Name == "ephemeral"
	})
	f.shared.Lookup("port").Usage = "serve Kafka clients on this `port` instead of a free one"
	f.shared.Lookup("with-registry").Usage = "serve a schema registry also with --secure both"
	f.shared.Lookup("secure").Usage = "make clients use `sasl`, tls or both; WEIR_ADDRESSES has their configuration"
	c.Flags().AddFlagSet(f.shared)
	c.Flags().BoolVar(&f.defaultPorts, "default-ports", false,
		"serve Kafka clients on localhost:9092 and the schema registry on localhost:8081, instead of free ports")
	c.MarkFlagsMutuallyExclusive("default-ports", "port")
}

// check rejects what the broker would accept, with a surprising result. file is as for arguments.
func (f *testBrokerFlags) check(file []string) error {
	for _, name := range append([]string{f.shared.Lookup("config").Value.String()}, file...) {
		if slices.Contains([]string{"/dev/stdin", "/dev/fd/0", "/proc/self/fd/0"}, name) {
			return fmt.Errorf("cannot read configs from %s, because the input is the command's: use a file or --set", name)
		}
	}
	if !f.defaultPorts {
		return nil
	}
	for _, flag := range []string{"set", "override"} {
		for _, set := range f.shared.Lookup(flag).Value.(pflag.SliceValue).GetSlice() {
			name, value, _ := strings.Cut(set, "=")
			port := map[string]string{"listeners": "9092", registryListeners: "8081"}[strings.TrimSpace(name)]
			if port != "" && !regexp.MustCompile(":"+port+`\b`).MatchString(value) {
				return fmt.Errorf("--default-ports conflicts with --%s %s, which does not serve port %s: remove one of them",
					flag, set, port)
			}
		}
	}
	return nil
}

// explain removes the broker's advice to use another port, where a suite with --default-ports would not find it.
func (f *testBrokerFlags) explain(err error) error {
	const advice = "stop the process that uses the port"
	if err != nil && f.defaultPorts {
		if reason, _, ok := strings.Cut(err.Error(), advice); ok {
			return errors.New(reason + advice)
		}
	}
	return err
}

// arguments returns the arguments for weir broker --ephemeral. file has the properties file, if there is one.
func (f *testBrokerFlags) arguments(file []string) (args []string) {
	if f.defaultPorts { // first, so that the user's --set wins
		secure := f.shared.Lookup("secure").Value.String()
		protocol := map[string]string{"sasl": "SASL_PLAINTEXT", "tls": "SSL", "both": "SASL_SSL"}[secure]
		args = append(args, "--set=listeners="+cmp.Or(protocol, "PLAINTEXT")+"://localhost:9092")
		if secure != "both" {
			args = append(args, "--set="+registryListeners+"=http://localhost:8081")
		} else if f.shared.Lookup("with-registry").Value.String() == "true" { // passwords need TLS
			args = append(args, "--set="+registryListeners+"=https://localhost:8081")
		}
	}
	f.shared.VisitAll(func(flag *pflag.Flag) {
		if !flag.Changed || flag.Name == "ephemeral" {
			return
		}
		values := []string{flag.Value.String()}
		if list, ok := flag.Value.(pflag.SliceValue); ok {
			values = list.GetSlice()
		}
		for _, value := range values {
			args = append(args, "--"+flag.Name+"="+value)
		}
	})
	return append(args, file...)
}
