package status

import (
	"fmt"
	"testing"
	"time"
)

// Events become notices, but states remain warnings.
func TestLostDataSeverities(t *testing.T) {
	at := time.Unix(1000, 0)
	s := &Cluster{Emptied: []Emptied{{Partitions: []int32{0}, At: at}}, AutomaticRecovery: &AutomaticRecovery{Number: 1, At: at},
		SetAside: map[int32][]string{1: {"/a"}}, VolumesAtRisk: map[int32][]string{2: {"/b"}}}
	for age, want := range map[time.Duration]string{
		-time.Hour:     "warning lost-partitions, warning automatic-recovery, warning set-aside-data, warning continue-on-volumes, ",
		23 * time.Hour: "warning lost-partitions, warning automatic-recovery, warning set-aside-data, warning continue-on-volumes, ",
		25 * time.Hour: "notice lost-partitions, notice automatic-recovery, warning set-aside-data, warning continue-on-volumes, ",
	} {
		got := ""
		for _, f := range LostDataFindings(s, at.Add(age)) {
			got += fmt.Sprintf("%s %s, ", f.Severity, f.Name)
		}
		if got != want {
			t.Errorf("after %v: got %s", age, got)
		}
	}
}
