package metrics

import "weir/internal/report/findings"

var weirFindings = []Family{
	{"weir_findings", "gauge", "name, severity",
		"Current findings about clients on this broker. Only those that exist have a series.",
		func(p *page, s *Snapshot) {
			for _, name := range findings.Names {
				for _, severity := range []findings.Severity{findings.Warning, findings.Notice} {
					n := 0
					for i := range s.Findings {
						if f := &s.Findings[i]; f.Name == name && f.Severity == severity {
							n++
						}
					}
					if n > 0 {
						p.writeValue(labels("name", string(name), "severity", string(severity)), float64(n))
					}
				}
			}
		}},
}
