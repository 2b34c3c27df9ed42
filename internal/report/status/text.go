package status

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"weir/internal/report/reach"
)

// Warning says why the state is stale, and what to do. It is empty if the state is current.
func (s *Cluster) Warning() string {
	const lastKnown = "so leaders and in-sync replicas are only the last known ones."
	switch {
	case !s.Stale:
		return ""
	case s.Leader >= 0:
		return "The queried broker has stale metadata, " + lastKnown + " Query another broker."
	}
	text := "The cluster has no active controller, " + lastKnown
	if s.Waiting != "" {
		return text + " The queried broker reports that " + s.Waiting + "."
	}
	voters := s.ids(func(m *Member) bool { return m.Voter })
	if len(voters) == 0 {
		return text + " This broker does not report which nodes are voters: start all nodes."
	}
	silent := s.ids(func(m *Member) bool { return m.Voter && (m.Responds == nil || !*m.Responds) })
	responding := slices.DeleteFunc(slices.Clone(voters), func(id int32) bool {
		return slices.Contains(silent, id)
	})
	text += fmt.Sprintf(" Voters: %s. Responding: %s.", nodeList(voters), nodeList(responding))
	switch missing := len(voters)/2 + 1 - len(responding); {
	case missing <= 0:
		return text + " That is a majority. If they elect no controller, see the problems of these nodes."
	case missing == len(silent):
		return text + fmt.Sprintf(" Start %s.", nodeList(silent))
	default:
		return text + fmt.Sprintf(" Start at least %d of %s.", missing, nodeList(silent))
	}
}

// Notes returns sentences about the nodes' versions, nodes whose health is unknown, hidden topics and lost data.
func (s *Cluster) Notes() (notes []string) {
	var versions, parts []string
	for _, m := range s.Members {
		if !slices.Contains(versions, m.Version) {
			versions = append(versions, m.Version)
			same := s.ids(func(other *Member) bool { return other.Version == m.Version })
			parts = append(parts, m.Version+" on "+nodeList(same))
		}
	}
	if slices.ContainsFunc(versions, func(v string) bool { return v != Unknown }) {
		notes = append(notes, "Weir version: "+strings.Join(parts, "; ")+".")
	}
	if unknown := s.ids(func(m *Member) bool { return m.Health == Unknown }); len(unknown) > 0 {
		notes = append(notes, "Health unknown for "+nodeList(unknown)+
			": only recent versions of Weir report it, to users with Describe on the cluster.")
	}
	if s.Partial && s.Totals != nil {
		notes = append(notes, "Topics on which the user lacks Describe are counted, but not listed.")
	} else if s.Partial {
		notes = append(notes, "The counts and lists omit any topics on which the user lacks Describe.")
	}
	return append(notes, s.lostDataNotes()...)
}

// Problems returns a line for each node with a problem, and for each address that nodes cannot reach.
// With onlyControllers it omits the brokers' own problems.
func (s *Cluster) Problems(onlyControllers bool) (lines []string) {
	for _, m := range s.Members {
		if m.Problem != "" && (!onlyControllers || m.Broker == NoBroker) {
			problem := m.Problem
			if m.isOffline(s.Stale) {
				problem = "offline"
			}
			lines = append(lines, fmt.Sprintf("node %d: %s", m.ID, problem))
		}
	}
	return append(lines, s.describeUnreachable()...)
}

// isOffline reports whether a broker does not respond, and no active controller hears from it either.
func (m *Member) isOffline(stale bool) bool {
	return m.Responds != nil && !*m.Responds && (m.Broker == Fenced || m.Broker == Unreachable && stale)
}

// describeUnreachable quotes one error for each address, because errors differ by their local ports.
func (s *Cluster) describeUnreachable() (lines []string) {
	for rest := slices.Clone(s.Unreachable); len(rest) > 0; {
		first := rest[0]
		var from []int32
		rest = slices.DeleteFunc(rest, func(f reach.Failure) bool {
			same := f.To == first.To && f.Address == first.Address
			if same {
				from = append(from, f.From)
			}
			return same
		})
		lines = append(lines, fmt.Sprintf("%s cannot reach node %d at %s: %s", nodeList(from), first.To, first.Address, first.Error))
	}
	return lines
}

func (s *Cluster) ids(matches func(*Member) bool) (ids []int32) {
	for i := range s.Members {
		if matches(&s.Members[i]) {
			ids = append(ids, s.Members[i].ID)
		}
	}
	return ids
}

// nodeList returns "none", "node 1" or "nodes 1, 2".
func nodeList(ids []int32) string {
	var names []string
	for _, id := range ids {
		names = append(names, strconv.Itoa(int(id)))
	}
	switch len(ids) {
	case 0:
		return "none"
	case 1:
		return "node " + names[0]
	}
	return "nodes " + strings.Join(names, ", ")
}
