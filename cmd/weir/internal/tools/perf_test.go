package tools

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"weir/broker/brokertest"
)

// output runs a tool, and returns what it prints on standard output.
func output(t *testing.T, code int, line string) string {
	t.Helper()
	i := newInvocation(words(line))
	c, _ := Find(i.name)
	var out, errs buffer
	if got := c.Run(t.Context(), i.args, Streams{In: strings.NewReader(""), Out: &out, Err: &errs}); got != code {
		t.Errorf("%s: exit code %d, want %d\n%s%s", line, got, code, out.String(), errs.String())
	}
	return out.String()
}

func matches(t *testing.T, text, pattern string) {
	t.Helper()
	if !regexp.MustCompile(`^` + pattern + `$`).MatchString(text) {
		t.Errorf("%q does not match %s", text, pattern)
	}
}

// The patterns are Kafka's formats. The numbers depend on the machine.
func TestPerfTools(t *testing.T) {
	t.Parallel()
	server := brokertest.Start(t, brokertest.Set("group.share.min.heartbeat.interval.ms", "100"),
		brokertest.Set("group.share.heartbeat.interval.ms", "100")).Addr()
	const total = `records sent, \d+\.\d{6} records/sec \(\d+\.\d\d MB/sec\), \d+\.\d\d ms avg latency, \d+\.\d\d ms ` +
		`max latency, ` +
		`\d+ ms 50th, \d+ ms 95th, \d+ ms 99th, \d+ ms 99\.9th\.\n`
	matches(t, output(t, 0, "kafka-producer-perf-test --topic perf --num-records 3000 --record-size 100 --throughput "+
		"-1 --reporting-interval 600000 --bootstrap-server "+server), "3000 "+total)
	matches(t, output(t, 0, "kafka-producer-perf-test --topic perf --num-records 500 --payload-monotonic "+
		"--throughput 100000 --warmup-records 200 --reporting-interval 600000 "+
		"--key-distribution range --record-key-range 7 --transaction-duration-ms 50 --command-property "+
		"bootstrap.servers="+server+" linger.ms=0"),
		`Warmup first 200 records\. Steady state results will print after the complete test summary\.\n500 `+total+
			"300 steady state "+total)

	const consumed = `\d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}, \d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}, 0\.\d{4}, \d+\.\d{` +
		`4}, (\d+), \d+\.\d{4}, \d+, -?\d+, -?[\dI]\S*, -?[\dI]\S*\n`
	got := output(t, 0, "kafka-consumer-perf-test --topic perf --num-records 3500 --timeout 60000 --bootstrap-server "+
		server)
	matches(t, got,
		`start\.time, end\.time, data\.consumed\.in\.MB, MB\.sec, data\.consumed\.in\.nMsg, nMsg\.sec, `+
			`rebalance\.time\.ms, `+
			`fetch\.time\.ms, fetch\.MB\.sec, fetch\.nMsg\.sec\n`+consumed)
	if m := regexp.MustCompile(consumed).FindStringSubmatch(got); m == nil || m[1] != "3500" {
		t.Errorf("the consumer did not read 3500 records: %s", got)
	}
	matches(t, output(t, 0, "kafka-consumer-perf-test --topic perf --num-records 9999 --timeout 1 --hide-header "+
		"--bootstrap-server "+server),
		`WARNING: Exiting before consuming the expected number of records: timeout \(1 ms\) exceeded\. You can use `+
			`the --timeout option to increase the timeout\.\n`+consumed)

	const shared = `\d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}, \d{4}-\d\d-\d\d \d\d:\d\d:\d\d:\d{3}, 0\.\d{4}, \d+\.\d{` +
		`4}, \d+\.\d{4}, (\d+), \d+`
	output(t, 0, "kafka-configs --alter --group sharers --add-config share.auto.offset.reset=earliest "+
		"--bootstrap-server "+server)
	got = output(t, 0, "kafka-share-consumer-perf-test --topic perf --num-records 3500 --timeout 60000 --hide-header "+
		"--group sharers --threads 3 "+
		"--show-consumer-stats --show-detailed-stats --reporting-interval 1 --bootstrap-server "+server)
	matches(t, got,
		`(`+shared+
			` for share consumer [123]\n)+(Share consumer [123] having client id perf-share-consumer-client-[123] `+
			`consumption metrics- `+shared+`\n){3}`+shared+`\n`)
	if m := regexp.MustCompile(`\n` + shared + `\n$`).FindStringSubmatch(got); m == nil || m[1] != "3500" {
		t.Errorf("the share consumers did not read 3500 records: %s", got)
	}
	matches(t, output(t, 0, "kafka-share-consumer-perf-test --topic perf --num-records 1 --timeout 1 --group late "+
		"--hide-header --bootstrap-server "+server),
		`WARNING: Exiting before consuming the expected number of records: timeout \(1 ms\) exceeded\..*\n`+shared+`\n`)

	matches(t, output(t, 0, "kafka-e2e-latency --topic e2e --num-records 20 --producer-acks all --record-size 10 "+
		"--record-key-size 3 --num-headers 2 "+
		"--record-header-key-size 2 --record-header-size -1 --bootstrap-server "+server),
		`Topic "e2e" does not exist\. Will create topic with 1 partition\(s\) and replication factor = 1\n`+
			`0\t\d+\.\d+(E-?\d+)?\nAvg latency: \d+\.\d{4} ms\nPercentiles: 50th = \d+, 99th = \d+, 99\.9th = \d+\n`)
}

// The data of a partition is found without the topic's id in the name of its directory.
func TestDumpPartition(t *testing.T) {
	dir := t.TempDir()
	server := brokertest.Start(t, brokertest.Set("log.dirs", dir)).Addr()
	output(t, 0, "kafka-producer-perf-test --topic orders --num-records 3 --payload-monotonic --throughput -1 "+
		"--bootstrap-server "+server)
	got := output(t, 0, "kafka-dump-log --print-data-log --skip-record-metadata --files '"+dir+"/orders-0'")
	for _, want := range []string{"Log starting offset: 0\n", "| payload: 0\n", "| payload: 1\n", "| payload: 2\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is not in the output:\n%s", want, got)
		}
	}
}

// Examples of java.text.SimpleDateFormat.
func TestDateFormat(t *testing.T) {
	began := time.Date(2026, 3, 7, 0, 5, 9, 42e6, time.UTC)
	for pattern, want := range map[string]string{
		"yyyy-MM-dd HH:mm:ss:SSS": "2026-03-07 00:05:09:042", "yy.M.d h 'o''clock' a": "26.3.7 12 o'clock AM",
		"EEE, d MMM yyyy": "Sat, 7 Mar 2026", "EEEE MMMM k:K D": "Saturday March 24:0 66",
		"HHmmssXXX Z": "000509Z +0000",
	} {
		f, err := parseDateFormat(pattern)
		if err != nil {
			t.Fatal(err)
		}
		if got := f.format(began); got != want {
			t.Errorf("%s: %q, want %q", pattern, got, want)
		}
	}
	for _, pattern := range []string{"yyyy-b", "'open"} {
		if _, err := parseDateFormat(pattern); err == nil {
			t.Errorf("%s is accepted", pattern)
		}
	}
}

// --payload-delimiter is a regular expression, as in Kafka.
func TestPayloads(t *testing.T) {
	file := filepath.Join(t.TempDir(), "payloads")
	if err := os.WriteFile(file, []byte("a|b|c\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for delimiter, want := range map[string]int{`\n`: 1, `\|`: 3, `[|\n]`: 3, "x": 1} {
		all, err := readPayloads(Streams{Out: io.Discard}, file, delimiter)
		if err != nil || len(all) != want {
			t.Errorf("%s: got %q and error %v, want %d payloads", delimiter, all, err, want)
		}
	}
	if _, err := readPayloads(Streams{Out: io.Discard}, file, "["); err == nil {
		t.Error("an invalid expression was accepted")
	}
}
