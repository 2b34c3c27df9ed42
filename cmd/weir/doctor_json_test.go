package main

import (
	"encoding/json"
	"strings"
	"testing"

	"weir/broker/brokertest"
	"weir/cmd/weir/internal/doctor"
)

func TestDoctorJSON(t *testing.T) {
	t.Parallel()
	examine := func(server string, wantCode int) (report doctorJSON) {
		code, out, errs := output(nil, "doctor", "--json", "--timeout", "1m", server)
		if err := json.Unmarshal([]byte(out), &report); err != nil || code != wantCode || strings.Contains(out, "null") {
			t.Fatalf("exit code %d, %v:\n%s%s", code, err, out, errs)
		}
		return report
	}
	r := examine(brokertest.Start(t).Addr(), 0)
	if len(r.Connections) != 2 || r.Connections[0].Broker != nil || r.Connections[1].Broker == nil || len(r.Problems)+len(r.Incomplete) > 0 {
		t.Errorf("a healthy broker: %+v", r)
	}
	r = examine(closedPort, 1)
	if len(r.Problems) != 1 || r.Problems[0].Cause != doctor.BootstrapPort || r.Connections[0].Error == "" || len(r.Incomplete) != 1 {
		t.Errorf("a closed port: %+v", r)
	}
}
