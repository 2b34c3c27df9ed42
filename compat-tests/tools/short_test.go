package tools

import (
	"strings"
	"testing"

	compat "weir/compat-tests"
)

// The short commands of weir, such as weir topics, work with Apache Kafka.
func TestShortCommandsOnKafka(t *testing.T) {
	weir, err := compat.Binary()
	if err != nil {
		t.Fatal(err)
	}
	kafka := compat.SharedKafka(t, "4.4.0", "num.partitions=1")
	for _, c := range []struct{ line, input, want string }{
		{"produce orders", "one\ntwo\nthree\n", ""},
		{"consume orders --last 2", "", "two\nthree\n"},
		{"consume orders --offset 1 --count 1", "", "two\n"},
		{"topics create copy --like orders", "", "SERVER: topic copy created with 1 partition\n"},
		{"topics add-partitions orders --total 2", "", "SERVER: topic orders has 2 partitions, 1 of them new\n"},
		{"groups reset billing orders --to start --yes", "", "SERVER: new group billing, 2 offsets to change\n\n" +
			"TOPIC   PARTITION  OLD OFFSET  NEW OFFSET  NEW LAG\norders  0          none        0           3\n" +
			"orders  1          none        0           0\nSERVER: group billing changed\n"},
		{"groups reset billing --by 2 --partition 0 --yes", "", "SERVER: group billing, 1 offset to change\n\n" +
			"TOPIC   PARTITION  OLD OFFSET  NEW OFFSET  NEW LAG\norders  0          0           2           1\n" +
			"SERVER: group billing changed\n"},
		{"groups", "", "SERVER: 1 group\n\nGROUP    STATE  LAG\nbilling  Empty  1\n"},
		{"topics trim orders --before 1 --partition 0", "", "SERVER: up to 1 record of topic orders deleted\n\n" +
			"PARTITION  DELETED  FIRST OFFSET\n0          1        1\n"},
		{"topics empty orders", "", "SERVER: up to 2 records of topic orders deleted\n\n" +
			"PARTITION  DELETED  FIRST OFFSET\n0          2        3\n"},
		{"topics", "", "SERVER: 2 topics\n\nTOPIC   PARTITIONS  REPLICAS  OFFSETS  PROBLEM\n" +
			"copy    1           1         0\norders  2           1         0\n"},
		{"groups delete billing --topic orders", "", "SERVER: 2 offsets of group billing for topic orders deleted\n"},
	} {
		got := run(t, strings.NewReader(c.input), weir, append(strings.Fields(c.line), "-b", kafka.Addr)...)
		if out := strings.ReplaceAll(got.stdout, kafka.Addr, "SERVER"); got.code != 0 || out != c.want {
			t.Errorf("weir %s: exit code %d\n%s%s\nwant\n%s", c.line, got.code, out, got.stderr, c.want)
		}
	}
}
