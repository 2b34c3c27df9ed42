package doctorrun

import (
	"encoding/json"
	"io"

	"weir/cmd/weir/internal/doctor"
	"weir/internal/report/findings"
)

// doctorJSON is the output of weir doctor --json. Its lists are never null.
type doctorJSON struct {
	Connections []connectionJSON   `json:"connections"`
	Problems    []problemJSON      `json:"problems"`
	Findings    []findings.Finding `json:"findings"`
	// Incomplete says why findings or problems may be missing.
	Incomplete []string `json:"incomplete"`
}

type connectionJSON struct {
	Address string `json:"address"`
	Broker  *int32 `json:"broker,omitempty"` // nil for a bootstrap server
	Error   string `json:"error,omitempty"`
}

type problemJSON struct {
	Cause    doctor.Cause `json:"cause"`
	Evidence string       `json:"evidence"`
	Fix      string       `json:"fix"`
}

// printDoctorJSON prints a report. r is nil if no broker was reached.
func printDoctorJSON(out io.Writer, contacts []doctor.Contact, problems []doctor.Problem, r *findingsReport, topic string) error {
	j := doctorJSON{[]connectionJSON{}, []problemJSON{}, []findings.Finding{}, []string{}}
	for _, c := range contacts {
		connection := connectionJSON{Address: c.Address.String(), Error: c.Failure()}
		if c.Node >= 0 {
			connection.Broker = &c.Node
		}
		j.Connections = append(j.Connections, connection)
	}
	for _, p := range problems {
		j.Problems = append(j.Problems, problemJSON{p.Cause, p.What, p.Change})
	}
	if r == nil {
		j.Incomplete = append(j.Incomplete, "No broker was reached, so findings and damaged replicas were not checked.")
	} else {
		selected, aboutGroups := r.about(topic)
		j.Findings, j.Incomplete = append(append(j.Findings, r.lost...), selected...), append(j.Incomplete, r.gaps(aboutGroups)...)
	}
	e := json.NewEncoder(out)
	e.SetIndent("", "  ")
	return e.Encode(j)
}
