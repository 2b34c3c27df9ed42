package doctorrun

import (
	"encoding/json"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/cmd/weir/internal/doctor"
)

func TestDoctorJSON(t *testing.T) {
	t.Parallel()
	examine := func(server string, wantsProblem bool) (report doctorJSON) {
		out, problem := run(t, server, Options{JSON: true})
		if err := json.Unmarshal([]byte(out), &report); err != nil || (problem != nil) != wantsProblem || strings.Contains(out, "null") {
			t.Fatalf("got the errors %v and %v:\n%s", problem, err, out)
		}
		return report
	}
	r := examine(brokertest.Start(t).Addr(), false)
	if len(r.Connections) != 2 || r.Connections[0].Broker != nil || r.Connections[1].Broker == nil || len(r.Problems)+len(r.Incomplete) > 0 {
		t.Errorf("a healthy broker: %+v", r)
	}
	r = examine("127.0.0.1:1", true)
	if len(r.Problems) != 1 || r.Problems[0].Cause != doctor.BootstrapPort || r.Connections[0].Error == "" || len(r.Incomplete) != 1 {
		t.Errorf("a closed port: %+v", r)
	}
}
