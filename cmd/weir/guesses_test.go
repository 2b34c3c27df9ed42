package main

import (
	"io"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"weir/broker/brokertest"
	"weir/proxy"
	"weir/proxy/filter"
	"weir/proxy/filter/readonly"
)

// findCommand returns the command that a line begins with, and the remaining words.
func findCommand(t *testing.T, line string) (*cobra.Command, []string) {
	t.Helper()
	c, rest, err := rootCommand(process{out: io.Discard, err: io.Discard}).Find(strings.Fields(line))
	if err != nil {
		t.Fatalf("weir %s: %v", line, err)
	}
	return c, rest
}

// checkExists fails unless a hint's command and flags exist. Its placeholders are in upper case.
func checkExists(t *testing.T, command, flags string) {
	t.Helper()
	c, rest := findCommand(t, command)
	if len(rest) > 0 && rest[0] != strings.ToUpper(rest[0]) {
		t.Errorf("weir %s is no command", command)
	}
	for _, flag := range hintFlag().FindAllString(flags, -1) {
		if f := c.Flag(flag[2:]); f == nil || f.Hidden {
			t.Errorf("weir %s has no flag %s", command, flag)
		}
	}
}

func TestGuesses(t *testing.T) {
	server := brokertest.Start(t).Addr()
	readOnly, err := readonly.New(readonly.Config{})
	if err != nil {
		t.Fatal(err)
	}
	guarded, err := proxy.Start(proxy.Config{Clusters: []proxy.Cluster{
		{Upstream: []string{server}, Listen: "127.0.0.1:0", BasePort: -1, Filters: []filter.Filter{readOnly}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer guarded.Close()
	causes := map[string]string{ // of the errors in the table
		"broker is too old":                "topics create a -b " + guarded.Addr(),
		"accepts 1 arg(s)":                 "topics create a b -b " + server,
		"topic %":                          "consume -f %k -b " + server,
		`\n does not exist`:                `consume -f key:%k\n -b ` + server,
		"Invalid url in bootstrap.servers": "topics -b localhost", // rejected before any connection
	}
	for _, g := range guesses {
		for on := range strings.SplitSeq(strings.ReplaceAll(g.on, "*", "topics,groups reset,cluster status"), ",") {
			if g.kind == instead || g.kind == alias && g.text[0] != '-' {
				checkExists(t, g.text, "")
			}
			checkExists(t, on, hintCommand().ReplaceAllString(g.text, ""))
			for _, command := range regexp.MustCompile(`\{([^}]+)\}|weir ([\w-]+)`).FindAllStringSubmatch(g.text, -1) {
				checkExists(t, command[1]+command[2], command[1])
			}
			for typed := range strings.SplitSeq(g.typed, ",") {
				if g.kind == alias {
					checkAlias(t, on, typed, g.text)
					continue
				}
				line := on + " " + typed + " x -b " + server
				want := hintCommand().ReplaceAllStringFunc(g.text, func(command string) string {
					return "weir " + strings.Trim(command, "{}") + " -b " + server
				})
				switch {
				case g.kind == instead:
					want = "\n  weir " + g.text + " x -b " + server + "\n"
				case g.kind == after:
					if line = causes[typed]; line == "" {
						t.Fatalf("no command line causes %q", typed)
					}
				case on == "" && typed[0] == '-': // otherwise the address would be taken for a command
					line = typed + "=x --bootstrap-server=" + server
				}
				if code, _, errs := output(nil, strings.Fields(line)...); code != 1 || !strings.Contains(errs, want) {
					t.Errorf("weir %s: exit code %d, %swant %s", line, code, errs, want)
				}
			}
		}
	}
}

func checkAlias(t *testing.T, on, typed, original string) {
	t.Helper()
	c, rest := findCommand(t, on+" "+typed+" 7")
	if flag, ok := strings.CutPrefix(original, "--"); !ok {
		if commandName(c) != original {
			t.Errorf("weir %s runs %s", typed, c.CommandPath())
		}
	} else if err := c.ParseFlags(rest); err != nil || !c.Flags().Changed(flag) || !strings.Contains(c.Flag(flag).Value.String(), "7") {
		t.Errorf("weir %s %s 7 does not set %s: %v", on, typed, original, err)
	}
}

// An alias is subject to the checks of its flag.
func TestAliasesAreChecked(t *testing.T) {
	server := brokertest.Start(t).Addr()
	for want, args := range map[string][]string{
		"none of the others can be":       {"produce", "t", "-k", "a", "-K:", "--brokers", server},
		"--bootstrap-server has an empty": {"topic", "delete", "t", "--brokers", ""},
	} {
		if code, _, errs := output([]string{serversVariable + "=" + server}, args...); code != 1 || !strings.Contains(errs, want) {
			t.Errorf("weir %q: exit code %d, %s", args, code, errs)
		}
	}
}

func TestSuggestionsHideSecrets(t *testing.T) {
	for _, line := range []string{
		"user add bob --password hunter2", "users ad bob --password=hunter2", "users create bob hunter2", "user add bob hunter2",
		"topics creat t --set sasl.jaas.config=hunter2", "topics creat t --set=unknown=hunter2", "confgs t ssl.key.password=hunter2",
		"topic consume t -X pass=hunter2", "topic consume t -Xsasl.password=hunter2", "topics -Xsasl.password=hunter2",
		"comsume t --schema-registry http://u:hunter2@r", "comsume t --schema-registry=u:hunter2@r", "-L -b=SSL://u:hunter2@k:1",
		"produc t -H authorization=hunter2",
	} {
		if code, _, errs := output(nil, strings.Fields(line)...); code != 1 || strings.Contains(errs, "hunter2") {
			t.Errorf("weir %s: exit code %d, %s", line, code, errs)
		}
	}
}

func TestSuggestionsKeepTheCommandLine(t *testing.T) {
	const flags = " -b k:1 --command-config 'my file'"
	for line, want := range map[string]string{
		"groups delet 'billing test'":                   "weir groups delete 'billing test'",
		"comsume t --where 'a.b=1' -n 1":                "weir consume t --where a.b=1 -n 1",
		"create topic topic --set retention.ms=1":       "weir topics create topic --set retention.ms=1",
		"user add bob --password-file 'my password'":    "weir users add bob --password-file 'my password'",
		"schemas get 'a b' --schema-registry http://r1": "weir schemas 'a b' --schema-registry http://r1",
		"users rm a b":    "weir users delete a b",
		"produce t hello": "weir produce t",
	} {
		args := regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line+flags, -1)
		for i := range args {
			args[i] = strings.Trim(args[i], "'")
		}
		if _, _, errs := output(nil, args...); !strings.HasSuffix(errs, want+flags+"\n") {
			t.Errorf("weir %s: %swant %s", line, errs, want)
		}
	}
}

func TestSuggestionsHaveNoSecrets(t *testing.T) {
	for _, line := range []string{
		"users create bob -p hush", "users create -p hush bob", "users create bob -phush", "usrs add bob --mechanism x hush",
		"user bob hush", "topcs --user a:hush", "topcs --secret-key hush", "prodce t -H Authorization:hush",
		"confgs --add-config SCRAM-SHA-256=[password=hush]", "topics -b a:hush@127.0.0.1:1",
	} {
		if code, out, errs := output(nil, strings.Fields(line)...); code == 0 || strings.Contains(out+errs, "hush") {
			t.Errorf("weir %s: exit code %d, %s%s", line, code, out, errs)
		}
	}
}

func TestHintsKeepTheTarget(t *testing.T) {
	for line, want := range map[string]string{
		"consume -fb k:1 -t x --schema-registry http://r": "weir consume TOPIC -b k:1 --schema-registry http://r",
		"produce t -b k:1 --key -bar -v hi":               "weir produce TOPIC -b k:1",
		"topics alter t -X brokers=k:1":                   "NAME=VALUE -b k:1",
	} {
		if _, _, errs := output(nil, strings.Fields(line)...); !strings.Contains(errs, want) {
			t.Errorf("weir %s: got %s, want %s", line, errs, want)
		}
	}
}
