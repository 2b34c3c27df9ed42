package file

import (
	"context"
	"fmt"

	"weir/proxy"
	"weir/security"
)

// Check validates a configuration file as Read does, but writes no files. It also rejects mistakes
// with which the proxy can still run, such as a rule that cannot match.
func Check(name string) error {
	f, err := Source{Name: name}.readForCheck()
	if err != nil {
		return err
	}
	f.Close()
	return joinProblems(name, f.warnings)
}

// ListClientAddresses returns what clients are told that reach the proxy at host, see
// proxy.ListClientAddresses. It writes no files.
func (s Source) ListClientAddresses(ctx context.Context, host string) ([]proxy.ClientAddresses, error) {
	f, err := s.readForCheck()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	known, err := ReadPorts(f.State)
	if err != nil {
		return nil, err
	}
	return proxy.ListClientAddresses(ctx, proxy.Config{Clusters: f.Clusters, KnownPorts: known}, host)
}

// CheckPorts is like Check. It also asks the clusters for their brokers, to find out whether
// several clusters need the same port. hints are about clusters that work, but not at once or not
// at the usual ports, and about certificates that cannot be used.
func (s Source) CheckPorts(ctx context.Context) (hints []string, err error) {
	name := s.Name
	f, err := s.readForCheck()
	if err != nil {
		return nil, err
	}
	defer f.Close()
	known, err := ReadPorts(f.State)
	if err != nil {
		return nil, err
	}
	found, err := proxy.CheckPorts(ctx, proxy.Config{Clusters: f.Clusters, KnownPorts: known})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	for _, v := range f.Clusters {
		for _, t := range []*security.TLS{v.TLS, v.UpstreamTLS} {
			if t == nil {
				continue
			}
			for _, note := range t.Notes() {
				hints = append(hints, Problem{f.lines[v.Name], note}.in(name))
			}
		}
	}
	for _, hint := range f.hints {
		hints = append(hints, hint.in(name))
	}
	hints = append(hints, f.cautions...)
	problems := f.warnings
	for _, p := range found {
		line := f.lines[p.Cluster]
		if p.Refused {
			problems = append(problems, Problem{line, p.Error()})
		} else {
			hints = append(hints, Problem{line, p.Error()}.in(name))
		}
	}
	return hints, joinProblems(name, problems)
}
