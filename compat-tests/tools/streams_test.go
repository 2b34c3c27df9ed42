package tools

import (
	"fmt"
	"maps"
	"os"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	compat "weir/compat-tests"
)

// A Kafka Streams program with a join and windows ends with the same counts with both group
// protocols. With the streams protocol (KIP-1071), it grows to three instances, then loses one and
// stops another.
func TestStreamsProtocol(t *testing.T) {
	b := compat.Start(t, "group.streams.min.session.timeout.ms=1000", "group.streams.session.timeout.ms=3000", "group.streams.min.heartbeat.interval.ms=500",
		"group.streams.heartbeat.interval.ms=500", "group.streams.initial.rebalance.delay.ms=0")
	left, right := compat.CreateTopic(t, b, 3), compat.CreateTopic(t, b, 3)
	to := map[string]string{"classic": compat.CreateTopic(t, b, 1), "streams": compat.CreateTopic(t, b, 1)}
	start := func(protocol string) (end func(os.Signal)) {
		return background(t, "started", "Joins", b.Addr, to[protocol], left, right, to[protocol], t.TempDir(), protocol)
	}
	// The records must be younger than the windows' retention of a day. The cleaner, like Kafka's,
	// deletes older segments of the changelog, and an instance would then restore too low a count.
	first := time.Now().Add(-4 * partTime).Truncate(time.Hour)
	start("classic")
	start("streams")
	produceJoined(t, b, left, right, first)
	lost, spare := start("streams"), start("streams")
	for part, end := range []func(){func() { lost(os.Kill) }, func() { spare(syscall.SIGTERM) }, func() {}} {
		awaitMembers(t, b, to["streams"], 3-part)
		produceJoined(t, b, left, right, first.Add(time.Duration(part+1)*partTime))
		end() // while the instance works on these records
	}
	result := func(protocol string) map[string]string {
		got := newest(t, b, to[protocol])
		for range 30 {
			if total(got) >= joined {
				break
			}
			got = newest(t, b, to[protocol])
		}
		return got
	}
	want, got := result("classic"), result("streams")
	if !maps.Equal(got, want) || total(got) != joined {
		t.Errorf("the streams protocol counts %d pairs with %d keys, the classic one %d with %d; there are %d", total(got), len(got), total(want), len(want), joined)
	}
}

// awaitMembers waits until a streams group is stable with n members.
func awaitMembers(t *testing.T, b *compat.Broker, group string, n int) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	q := kmsg.NewPtrStreamsGroupDescribeRequest()
	q.Groups = []string{group}
	var last kmsg.StreamsGroupDescribeResponseGroup
	for range 300 {
		r, err := q.RequestWith(t.Context(), client)
		if err != nil {
			t.Fatal(err)
		}
		if last = r.Groups[0]; last.State == "Stable" && len(last.Members) == n {
			return
		}
		time.Sleep(200 * time.Millisecond) // the broker does not tell when a group becomes stable
	}
	t.Fatalf("the group has %d members and is %q (error code %d), want %d members", len(last.Members), last.State, last.ErrorCode, n)
}

// joined is the number of pairs that produceJoined makes in four calls.
const joined = 4 * 10_000

// partTime is more than the time between the first and the last record of produceJoined.
const partTime = time.Hour

// produceJoined sends records that make 10,000 pairs, with timestamps from first on.
func produceJoined(t *testing.T, b *compat.Broker, left, right string, first time.Time) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range 10_000 {
		// each pair is alone in its second
		at := first.Add(time.Duration(i/10) * 2500 * time.Millisecond)
		for _, topic := range []string{left, right} {
			r := &kgo.Record{Topic: topic, Key: strconv.AppendInt(nil, int64(i), 10), Value: fmt.Append(nil, "word", i%10), Timestamp: at}
			client.Produce(t.Context(), r, func(_ *kgo.Record, err error) {
				if err != nil {
					t.Error(err)
				}
			})
		}
	}
	if err := client.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// total adds up the counts.
func total(counts map[string]string) (n int) {
	for _, text := range counts {
		c, _ := strconv.Atoi(text)
		n += c
	}
	return n
}
