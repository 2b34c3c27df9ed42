package cluster_test

import (
	"strings"
	"testing"

	"weir/broker/internal/tests/testbed"
	"weir/controller"
	"weir/internal/report/status"
	"weir/internal/testkit/testwait"
)

// Every node reports the recoveries and the policies in the metadata, also those of a node that is down.
func TestRecoveryAndPolicyAreReported(t *testing.T) {
	t.Parallel()
	c, _ := testbed.StartCluster(t, 3)
	testbed.Lead(t, c, 1)
	if err := c.Stop(3); err != nil {
		t.Fatal(err)
	}
	const recoveredAt, lostAt = "weir_cluster_last_automatic_recovery_timestamp_seconds", "weir_cluster_last_loss_timestamp_seconds"
	if _, ok := testbed.Scrape(t, c.Broker(2))[recoveredAt]; ok {
		t.Error("a new cluster reports a recovery")
	}
	for partitions := range 2 {
		r := controller.AutomaticRecovery{Number: int32(partitions + 1), AtMs: 60_000, Emptied: []int32{1, 3}, Partitions: partitions}
		err := testbed.NodeOf(c.Broker(1)).Raft().Propose(t.Context(), r.Record(),
			controller.NodeStorage{Policy: controller.ContinueWithoutData, Dirs: []controller.NodeDir{
				{Path: "/volume"}, {Path: "/tmpfs", Expendable: true}, {Path: "/gone", Missing: true}}}.Record(3))
		if err != nil {
			t.Fatal(err)
		}
		var got map[string]float64
		testwait.Condition(t, "the recovery is counted", func() bool {
			got = testbed.Scrape(t, c.Broker(2))
			return got["weir_cluster_automatic_recoveries_total"] == float64(r.Number)
		})
		if at, isLoss := got[lostAt]; got[recoveredAt] != 60 || isLoss != (partitions > 0) || isLoss && at != 60 {
			t.Errorf("with %d partitions: recovered at %v, lost at %v", partitions, got[recoveredAt], at)
		}
	}
	s, err := status.Read(t.Context(), c.Broker(2).Addr())
	if err != nil {
		t.Fatal(err)
	}
	if got := s.VolumesAtRisk[3]; len(s.VolumesAtRisk) != 1 || len(got) != 3 || !strings.HasSuffix(got[1], " of node 2") || got[2] != "/volume" {
		t.Errorf("the volumes at risk are %v", s.VolumesAtRisk)
	}
	notes := strings.Join(s.Notes(), "\n")
	for _, want := range []string{"at 1970-01-01T00:01:00Z, because nodes 1, 3 had", "lost records: 1.", "so far: 2.",
		"Node 3 has lost.data.policy=continue", "WEIR_LOST_DATA_DIRECTORIES"} {
		if !strings.Contains(notes, want) {
			t.Errorf("%q is not in:\n%s", want, notes)
		}
	}
}
