package control

import (
	"context"
	"fmt"

	"weir/broker/api"
	"weir/internal/findings"
)

// Finding is a mistake of a client that the brokers have seen. See docs/troubleshooting.md.
type Finding = findings.Finding

// Findings are the findings of all running brokers.
type Findings struct {
	Findings []Finding `json:"findings"`
	// Gaps say why findings may be missing.
	Gaps []string `json:"gaps"`
	// Text has a line for each finding and gap, for the output of a failed test.
	Text string `json:"text"`
}

// Findings evaluates the rules of all running brokers.
func (c *Control) Findings(ctx context.Context) (out Findings, err error) {
	for range 2 { // the first pass makes the brokers exchange their facts
		out = Findings{Findings: []Finding{}, Gaps: []string{}}
		err = c.eachRunning(ctx, func(ctx context.Context, s *api.Server) error {
			all, status := s.Findings(ctx)
			out.Findings = append(out.Findings, all...)
			for _, gap := range status.Gaps {
				out.Gaps = append(out.Gaps, fmt.Sprintf("broker %d: %s", s.NodeID, gap))
			}
			return nil
		})
	}
	if err != nil && len(out.Findings) > 0 { // a failed test prints Text also after an error
		out.Gaps = append(out.Gaps, "the other brokers: "+err.Error())
	}
	out.Findings = findings.Merge(out.Findings)
	for _, f := range out.Findings {
		out.Text += f.String() + "\n"
	}
	for _, gap := range out.Gaps {
		out.Text += "findings may be missing from " + gap + "\n"
	}
	return out, err
}
