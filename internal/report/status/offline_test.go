package status

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"weir/internal/report/nodehealth"
	"weir/internal/report/offline"
	"weir/protocol"
)

func TestSurveySaysWhyDirectoriesAreMissing(t *testing.T) {
	survey := &Survey{Offline: offline.Diagnosis{Partitions: 4, WithoutDir: []int32{1, 2, 3, 4}}, Nodes: map[int32]*NodeReport{
		1: {},
		2: {Health: nodehealth.Report{Failed: []string{"/b"}}},
		3: {Health: nodehealth.Report{Dirs: []nodehealth.Dir{{State: nodehealth.Full}}}},
	}}
	const want = "broker 1 has returned on a new log directory; brokers 2, 3 have failed or full log directories; " +
		"broker 4 has returned on a new log directory, or cannot use its old one"
	if got := survey.completeOffline(offline.Diagnosis{}).Cause(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, earlier := range []*Survey{nil, {}} {
		if got := earlier.completeOffline(survey.Offline); got.Partitions != 4 {
			t.Errorf("with the survey %v: %+v", earlier, got)
		}
	}
}

func TestLostDataNotes(t *testing.T) {
	visible, hidden, at := protocol.UUID{1}, protocol.UUID{2}, time.Unix(0, 0).UTC()
	s := &Cluster{}
	s.addLostData(&Survey{Nodes: map[int32]*NodeReport{1: nil, 2: {}, 3: {SetAside: []string{"/a", "/b"}}}, Emptied: []Emptied{
		{TopicID: visible.String(), Partitions: []int32{0, 1}, At: at},
		{TopicID: visible.String(), Partitions: []int32{2}, At: at, Partly: true},
		{TopicID: hidden.String(), Partitions: []int32{0}, At: at.Add(time.Hour)},
	}})
	s.nameEmptied(&kmsg.MetadataResponse{Topics: []kmsg.MetadataResponseTopic{{Topic: new("orders"), TopicID: visible}}})
	const want = `Partitions that restarted empty, most recently at 1970-01-01T01:00:00Z: 2 of orders, 1 of unlisted topics.
Partitions that continued from a shorter replica, most recently at 1970-01-01T00:00:00Z: 1 of orders.
Node 3 has set-aside cluster data in /a, /b.
That was done by`
	if got := strings.Join(s.Notes(), "\n"); !strings.HasPrefix(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	if err := CheckInSync(s); err != nil {
		t.Error(err)
	}
}
