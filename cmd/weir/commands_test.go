package main

import (
	"bytes"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/internal/testkit/testenv"
)

// The command lines for people lead to package commands, which has the tests of what they do.
func TestShortCommands(t *testing.T) {
	server := brokertest.Start(t).Addr()
	for _, c := range []struct {
		line, out, errs string
		code            int
	}{
		{"topics create orders --partitions 2 --set cleanup.policy=compact",
			"SERVER: topic orders created with 2 partitions\n", "", 0},
		{"topics", "SERVER: 1 topic\n\nTOPIC   PARTITIONS  REPLICAS  OFFSETS  PROBLEM\n" +
			"orders  2           1         0\n", "", 0},
		{"configs orders --json", `[
  {
    "topic": "orders",
    "name": "cleanup.policy",
    "value": "compact",
    "default": false
  }
]
`, "", 0},
		{"topics list", "SERVER: 1 topic\n\nTOPIC   PARTITIONS  REPLICAS  OFFSETS  PROBLEM\n" +
			"orders  2           1         0\n", "", 0},
		{"topics create list --partitions 1", "SERVER: topic list created with 1 partition\n", "", 0},
		{"topics ls", "SERVER: 2 topics\n\nTOPIC   PARTITIONS  REPLICAS  OFFSETS  PROBLEM\n" +
			"list    1           1         0\norders  2           1         0\n", "", 0},
		{"topics list", "SERVER: topic list, 1 partition\n\nPARTITION  LEADER  REPLICAS  IN SYNC  FIRST OFFSET  " +
			"NEXT OFFSET\n0          1       1         1        0             0\n", "", 0},
		{"topics describe list --json", `{
  "config": {},
  "name": "list",
  "partitions": [
    {
      "partition": 0,
      "leader": 1,
      "replicas": [
        1
      ],
      "inSync": [
        1
      ],
      "first": 0,
      "next": 0
    }
  ]
}
`, "", 0},
		{"topics delete list --dry-run", "SERVER: topic list would be deleted with 0 offsets\n", "", 0},
		{"topics delete list", "SERVER: topic list deleted with 0 offsets\n", "", 0},
		{"topics delete list", "", "weir: topic list does not exist at SERVER: weir topics -b SERVER lists the topics, and weir topics create " +
			"list -b SERVER creates it\n", 1},
		{"consume orders -n 0", "", "SERVER: 0 records of topic orders\n", 0},
		{"groups list", "SERVER: 0 groups\n", "", 0},
		{"groups", "SERVER: 0 groups\n", "", 0},
		{"consume orders", "", "SERVER: 0 records of topic orders\n", 0},
		{"users", "SERVER: 0 users with a password\n\nTo add a user, run: weir users add alice -b SERVER\n", "", 0},
		{"users delete alice", "", "weir: user alice does not exist at SERVER: weir users -b SERVER lists the users, and weir users add alice " +
			"-b SERVER adds it\n", 1},
		{"acls", "", "weir: authorization is disabled, because the brokers have no authorizer.class.name, so all " +
			"operations are allowed\n", 1},
		{"brokers 2", "", "weir: broker 2 does not exist at SERVER: weir brokers -b SERVER lists the brokers\n", 1},
		{"topics nope", "", "weir: topic nope does not exist at SERVER: weir topics -b SERVER lists the topics, and weir topics create " +
			"nope -b SERVER creates it\n", 1},
		{"configs order", "", "weir: topic order does not exist at SERVER: did you mean orders? weir topics -b SERVER lists " +
			"the topics, and weir topics create order -b SERVER creates it\n", 1},
		{"configs order retention.ms=1", "", "weir: topic order does not exist at SERVER: did you mean orders? weir topics " +
			"-b SERVER lists the topics, and weir topics create order -b SERVER creates it\n", 1},
		{"topics create habit -p 3 --replication-factor 1 --dry-run", "SERVER: topic habit would be created with 3 partitions\n", "", 0},
		{"topics create habit --set retention.bytes=10MB", "SERVER: topic habit created with 1 partition\n", "", 0},
		{"configs habit retention.bytes= --dry-run", "SERVER: 1 config of topic habit would be changed\n\n" +
			"TOPIC  SETTING          NEW VALUE\nhabit  retention.bytes  the default\n", "", 0},
		{"configs habit segment.bytes=64MiB", "SERVER: 2 configs of 1 topic\n\nTOPIC  SETTING          VALUE     FROM\n" +
			"habit  retention.bytes  10000000  topic\nhabit  segment.bytes    67108864  topic\n", "", 0},
		{"consume habit --from-beginning --since 00:00", "", "SERVER: 0 records of topic habit\n", 0},
		{"groups reset g habit --to end --yes --dry-run", "SERVER: new group g, 1 offset would be changed\n\n" +
			"TOPIC  PARTITION  OLD OFFSET  NEW OFFSET  NEW LAG\nhabit  0          none        0           0\n", "", 0},
		{"groups", "SERVER: 0 groups\n", "", 0},
		{"config orders", "", "weir: unknown command \"orders\" for \"weir config\": for the configs of a topic, use " +
			"weir configs orders -b SERVER\n", 1},
		{"topics create bad --set x", "", "weir: --set x: use name=value\n", 1},
		{"__complete topics o", "orders\n:4\n", "Completion ended with directive: ShellCompDirectiveNoFileComp\n", 0},
		{"topics delete orders", "SERVER: topic orders deleted with 0 offsets\n", "", 0},
	} {
		args := testenv.Fields(c.line)
		if args[0] == "__complete" {
			args = append(args[:2], "-b", server, args[2])
		} else {
			args = append(args, "-b", server)
		}
		var out, errs bytes.Buffer
		code := run(args, process{out: &out, err: &errs})
		text := func(b *bytes.Buffer) string { return strings.ReplaceAll(b.String(), server, "SERVER") }
		if code != c.code || text(&out) != c.out || text(&errs) != c.errs {
			t.Errorf("weir %s: exit code %d\n%s%s\nwant %d\n%s%s", c.line, code, text(&out), text(&errs), c.code, c.out,
				c.errs)
		}
	}
}

// A dry run of a deletion changes nothing.
func TestDryRuns(t *testing.T) {
	server := brokertest.Start(t).Addr()
	mustRun(t, server, "topics create t")
	mustRun(t, server, "groups reset g t --to start --yes")
	mustRun(t, server, "users add u --password secret")
	for _, line := range []string{"groups delete g", "groups delete g", "users set-password u"} {
		code, out, errs := output(nil, append(testenv.Fields(line), "--dry-run", "-b", server)...)
		if code != 0 || !strings.Contains(out, " would be ") {
			t.Errorf("weir %s --dry-run: exit code %d, %s%s", line, code, out, errs)
		}
	}
}
