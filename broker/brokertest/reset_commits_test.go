package brokertest

import (
	"regexp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir/internal/testkit/testwait"
)

func TestDroppedCommitIsAFact(t *testing.T) {
	t.Parallel()
	b, ctx := Start(t, Fixtures(folder(t, "records/a.jsonl", `{"value":"v"}`))), testwait.Context(t)
	Reset(t, b)
	admin := kadm.NewClient(client(t, b, kgo.ClientID("admin")))
	ends, err := admin.ListEndOffsets(ctx, "a")
	if err != nil {
		t.Fatal(err)
	}
	Reset(t, b)
	if err := admin.CommitAllOffsets(ctx, "g", ends.Offsets()); err != nil { // with the old log's epoch
		t.Fatal(err)
	}
	if stored, err := admin.FetchOffsets(ctx, "g"); len(stored) > 0 {
		t.Errorf("%v is stored (error: %v)", stored, err)
	}
	found, err := Control(t, b).API.Findings(ctx)
	want := regexp.MustCompile(`dropped-commit.*"g".*"a".*1 commit of offset 1 in partition 0 by .*"admin".*leader epoch`)
	if err != nil || !want.MatchString(found.Text) || len(found.Findings) > 0 {
		t.Errorf("a failed test would print %q, and has the findings %v (error: %v)", found.Text, found.Findings, err)
	}
}

// On a new broker, the zero value of a commit's leader epoch happens to be the partition's.
func TestCommitWithoutEpochAfterAReset(t *testing.T) {
	t.Parallel()
	b := Start(t, Fixtures(folder(t, "records/a.jsonl", `{"value":"first"}`+"\n"+`{"value":"second"}`)))
	ctx, admin := testwait.Context(t), kadm.NewClient(client(t, b))
	for test := range 3 {
		if err := admin.CommitAllOffsets(ctx, "g", kadm.Offsets{"a": {0: {Topic: "a", At: 1}}}); err != nil {
			t.Fatal(err)
		}
		consumer := client(t, b, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("a"))
		fetches := consumer.PollFetches(ctx)
		if records := fetches.Records(); fetches.Err() != nil || len(records) != 1 || records[0].Offset != 1 {
			t.Fatalf("test %d got %d records, want only the second (error: %v)", test, len(records), fetches.Err())
		}
		consumer.Close()
		Reset(t, b)
	}
}
