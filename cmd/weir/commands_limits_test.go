package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/testkit/testenv"
)

var withAuthorizer = []brokertest.Option{
	brokertest.Set("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
	brokertest.Set("allow.everyone.if.no.acl.found", "true"), brokertest.Set("offsets.topic.num.partitions", "1"),
}

// commandsAt returns a function that runs a command line with three lines of input, checks its exit
// code and output, and returns the output. $UNSET expands to nothing, as if it were in quotes.
func commandsAt(t *testing.T, server string) func(line string, code int, wants ...string) string {
	return func(line string, code int, wants ...string) string {
		t.Helper()
		var out, errs strings.Builder
		args := testenv.Fields(line + " -b " + server)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "$UNSET", "")
		}
		got := run(args, process{in: strings.NewReader("a\t1\nb\t2\nc\t3\n"), out: &out, err: &errs})
		text := out.String() + errs.String()
		if got != code {
			t.Errorf("%s: exit code %d, want %d:\n%s", line, got, code, text)
		}
		for _, want := range wants {
			if !strings.Contains(text, want) {
				t.Errorf("%s: no %q in:\n%s", line, want, text)
			}
		}
		return text
	}
}

func TestMistakenLimits(t *testing.T) {
	weir := commandsAt(t, brokertest.Start(t, withAuthorizer...).Addr())
	weir("topics create orders --partitions 1", 0)
	weir("produce orders", 0)
	weir("topics add-partitions orders --total 2", 0)
	weir("groups reset billing orders --to 1 --yes", 0)
	weir("acls deny alice read --topic secret", 0)
	state := func() string {
		return weir("topics", 0) + weir("acls", 0) + weir("groups reset billing --by 0 --dry-run", 0)
	}
	before := state()
	for _, c := range [][2]string{
		{"topics trim orders --before 4", "weir topics empty orders"},
		{"topics trim orders --before 1 --partition 1", "--before end"},
		{"topics empty orders 0", "nothing was changed"},
		{"topics delete orders missing", "nothing was changed"},
		{"topics delete orders $UNSET", "argument 2 is empty"},
		{"groups delete billing orders", "nothing was changed"},
		{"groups reset billing --since 2200-01-01 --yes", "--to end"},
		{"groups reset billing --to $UNSET --yes", "--to has an empty value"},
		{"acls delete alice --topic $UNSET", "--topic has an empty value"},
		{"acls delete alice --topic secret,$UNSET", "--topic has an empty value"},
		{"acls delete alice --host $UNSET", "--host has an empty value"},
		{"acls delete alice $UNSET", "argument 2 is empty"},
		{"acls delete alice $UNSET,$UNSET", "operations is empty"},
		{"acls delete alice --prefixed", "--prefixed needs a name"},
		{"acls deny alice read --topic $UNSET --group g", "--topic has an empty value"},
		{"branch detach --now --topics $UNSET", "--topics has an empty value"},
	} {
		weir(c[0], 1, c[1])
		if after := state(); after != before {
			t.Fatalf("%s changed\n%s\nto\n%s", c[0], before, after)
		}
	}
	weir("groups reset billing --by 9223372036854775807 --dry-run --json", 0, `"new": 3`)
	weir("topics trim orders --before 3", 0, "3 records") // beyond the end of only one partition
	weir("acls delete alice", 0, "1 ACL deleted")
}

func TestEmptyAddressIsNotTheDefault(t *testing.T) {
	server := brokertest.Start(t).Addr()
	commandsAt(t, server)("topics create orders", 0)
	code, out, errs := output([]string{serversVariable + "=" + server}, "topics", "delete", "orders", "-b", "")
	if code != 1 || !strings.Contains(errs, "--bootstrap-server has an empty value") {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
}

func TestAdviceSpecifiesCluster(t *testing.T) {
	server := brokertest.Start(t).Addr()
	weir := commandsAt(t, server)
	file := filepath.Join(t.TempDir(), "client.properties")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	weir("topics create t --set cleanup.policy=compact", 0)
	weir("topics trim t --before 9 --command-config "+file, 1, "topics empty t -b "+server+" --command-config ", file)
	weir("topics empty t", 1, "retention.bytes=-1 -b "+server, "retention.bytes= -b "+server)
	weir("acls delete * --prefixed", 1, "acls delete '*' -b "+server)
}

func TestNoAdviceWithoutConfigs(t *testing.T) {
	weir := commandsAt(t, brokertest.Start(t, withAuthorizer...).Addr())
	weir("topics create t --set cleanup.policy=compact --set retention.ms=-1", 0)
	weir("acls allow ANONYMOUS delete --topic t", 0)
	if text := weir("topics empty t", 1, "lacks DescribeConfigs"); strings.Contains(text, "retention.ms=") {
		t.Errorf("the advice would remove the topic's retention.ms:\n%s", text)
	}
}

func TestAdviceForCompactedTopic(t *testing.T) {
	weir := commandsAt(t, brokertest.Start(t).Addr())
	weir("topics create t --partitions 1 --set cleanup.policy=compact --set retention.bytes=1", 0)
	weir("produce t --keys", 0)
	configs := weir("configs t", 0)
	advice := regexp.MustCompile(`run: weir (.*)`).FindAllStringSubmatch(weir("topics trim t --before 1", 1), -1)
	if len(advice) != 2 {
		t.Fatalf("got the advice %q, want a change and its reversal", advice)
	}
	weir(advice[0][1], 0, "retention.bytes  -1", "retention.ms     -1")
	weir("topics trim t --before 1", 0)
	weir(advice[1][1], 0, configs)
	weir("consume t", 0, "2\n3\n")
}
